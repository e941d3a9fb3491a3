/** Reads a source document and tracks the fields that were used, so that all others can be reported. */
import type { Problem } from '../../../base/error.ts';
import { isMap, valueAt } from '../../schema/paths.ts';
import { describe } from '../../schema/problems.ts';

export interface Findings {
  readonly problems: Problem[];
  readonly warnings: Problem[];
}

/** A field of the source document, present or not. */
export class Field {
  readonly path: string;
  readonly value: unknown;
  readonly #findings: Findings;
  readonly #children = new Map<string | number, Field>();
  #used = false;
  #refused = false;

  constructor(path: string, value: unknown, findings: Findings) {
    this.path = path;
    this.value = value;
    this.#findings = findings;
  }

  get isSet(): boolean {
    return this.value !== undefined;
  }

  /** The field at a dotted path below this one. */
  at(path: string): Field {
    return path.split('.').reduce<Field>((field, key) => field.key(key), this);
  }

  key(key: string): Field {
    this.#expect(isMap(this.value), 'a map of fields');
    return this.#child(key);
  }

  entries(): readonly (readonly [string, Field])[] {
    this.#expect(isMap(this.value), 'a map');
    return Object.keys(isMap(this.value) ? this.value : {}).map((key) => [key, this.#child(key)]);
  }

  items(): readonly Field[] {
    this.#expect(Array.isArray(this.value), 'a list');
    return Array.isArray(this.value) ? this.value.map((_, index) => this.#child(index)) : [];
  }

  /** Marks the field and everything below it as used. */
  take(): unknown {
    this.#used = true;
    return this.value;
  }

  text(): string | undefined {
    this.#expect(typeof this.take() === 'string', 'text');
    return typeof this.value === 'string' ? this.value : undefined;
  }

  isTrue(): boolean {
    this.#expect(typeof this.take() === 'boolean', 'true or false');
    return this.value === true;
  }

  /** A required whole number. After an error, the minimum. */
  count(min: number, max: number): number {
    const value = this.take();
    if (typeof value === 'number' && Number.isInteger(value) && value >= min && value <= max) return value;
    this.refuse(
      `must be a whole number from ${min} to ${max}${typeof value === 'string' ? ', without quotes' : ''}`,
    );
    return min;
  }

  /** Marks the field as used if it has the value that applies anyway. */
  accept(value: unknown): boolean {
    if (this.value === value) this.take();
    return this.value === value;
  }

  /** A value computed from this field, whose errors are reported here or at `key` below. */
  derive(value: unknown, key?: string): Field {
    this.take();
    return new Field(key === undefined ? this.path : `${this.path}.${key}`, value, this.#findings);
  }

  warn(message: string): void {
    this.take();
    this.#findings.warnings.push({ path: this.path, message });
  }

  ignore(reason: string): void {
    if (!isEmpty(this.value)) this.warn(`is not converted: ${reason}`);
  }

  refuse(message: string): void {
    this.take();
    if (!this.#refused) this.#findings.problems.push({ path: this.path, message });
    this.#refused = true;
  }

  /** The outermost fields that have a value of which no part was used. */
  unused(): readonly Field[] {
    if (this.#used || isEmpty(this.value)) return [];
    if (!this.#isPartlyUsed()) return [this];
    const children = Array.isArray(this.value) ? this.items() : this.entries().map(([, field]) => field);
    return children.flatMap((field) => field.unused());
  }

  #isPartlyUsed(): boolean {
    return this.isSet && (this.#used || [...this.#children.values()].some((field) => field.#isPartlyUsed()));
  }

  #child(key: string | number): Field {
    const path = typeof key === 'number' ? `${this.path}[${key}]` : `${this.path && `${this.path}.`}${key}`;
    const field = this.#children.get(key) ?? new Field(path, valueAt(this.value, [key]), this.#findings);
    this.#children.set(key, field);
    return field;
  }

  #expect(matches: boolean, type: string): void {
    if (this.isSet && !matches) this.refuse(`must be ${type}, not ${describe(this.value)}`);
  }
}

const isEmpty = (value: unknown): boolean =>
  value === undefined || (typeof value === 'object' && Object.keys(value ?? {}).length === 0);

/** Replaces the Fields in a template with their values and omits empty sections. `origins` receives their source paths. */
export function render(template: unknown, path = '', origins = new Map<string, string>()): unknown {
  if (template instanceof Field) {
    origins.set(path, template.path);
    return template.take();
  }
  if (Array.isArray(template))
    return template.length === 0
      ? undefined
      : template.map((item, i) => render(item, `${path}[${i}]`, origins) ?? {});
  if (!isMap(template)) return template;
  const entries = Object.entries(template)
    .map(([key, item]) => [key, render(item, `${path}.${key}`, origins)])
    .filter(([, value]) => value !== undefined);
  return entries.length === 0 ? undefined : Object.fromEntries(entries);
}
