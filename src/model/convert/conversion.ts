import { attempt } from '../../base/attempt.ts';
import type { Problem } from '../../base/error.ts';
import { formatPath, isMap, type Loose, mapAt, splitPath, textAt } from '../schema/paths.ts';
import { redact } from '../schema/redact.ts';

/** How one field of an operator resource was converted. */
export interface ReportEntry {
  /** Path in the source document. */
  readonly path: string;
  /** ignored: has no effect; mapped: converted to another field; kept: unknown, saved in an annotation. */
  readonly kind: 'ignored' | 'mapped' | 'kept';
  readonly message: string;
}

/** The result of converting an operator resource. All paths refer to the source document. */
export interface ConversionResult {
  /** The belay.dev/v1 document, not yet validated. Absent if the resource cannot be converted at all. */
  readonly document?: Loose;
  readonly problems: readonly Problem[];
  readonly warnings: readonly Problem[];
  readonly report: readonly ReportEntry[];
  /** The warnings about protections that do not take effect, and that the stored object does not lack already. */
  readonly unprotected?: readonly Problem[];
  /** Maps a path of the converted document to the source document. */
  readonly origin: (path: string) => string;
}

/** Refuses a resource for one reason that makes further errors irrelevant. */
export function unsupported(path: string, message: string): ConversionResult {
  return { problems: [{ path, message }], warnings: [], report: [], origin: (same) => same };
}

/** The warning for pod, service and other Kubernetes settings. */
export const KUBERNETES_ONLY = 'has no effect outside Kubernetes';

/** Where a resource runs: on Belay's hosts, or in pods with Belay's control plane or with Ops Manager. */
export const TARGETS = ['hosts', 'kubernetes', 'opsManager'] as const;
export type Target = (typeof TARGETS)[number];

export const withoutUndefined = (map: Loose): Loose =>
  Object.fromEntries(Object.entries(map).filter(([, value]) => value !== undefined));

/** Annotation with the original API version of a converted object. */
export const ORIGIN_ANNOTATION = 'belay.dev/origin';
/** Annotation with the ignored and unknown fields of the source spec, as JSON. */
export const KEPT_FIELDS_ANNOTATION = 'belay.dev/kept-fields';

/** Builds a converted spec and tracks the source of each field. Path arguments omit the `spec.` prefix. */
export class Conversion {
  readonly problems: Problem[] = [];
  readonly warnings: Problem[] = [];
  readonly report: ReportEntry[] = [];
  readonly spec: Record<string, unknown> = {};
  readonly kept: Record<string, unknown> = {};
  readonly target: Target;
  /** No Secret has the certificates that `certsSecretPrefix` names. */
  readonly lacksCertificates: boolean;
  readonly #origins = new Map<string, string>();

  constructor(target: Target, lacksCertificates = false) {
    this.target = target;
    this.lacksCertificates = lacksCertificates;
  }

  /** Sets a field unless the value is undefined. Two sources that disagree are an error. */
  set(to: string, value: unknown, from: string = to): void {
    if (value === undefined) return;
    const parts = splitPath(to);
    let at = this.spec;
    for (const [i, part] of parts.slice(0, -1).entries()) {
      const isList = typeof parts[i + 1] === 'number';
      const section = at[part] ?? (isList ? [] : {});
      // Validation reports a section of the wrong type.
      if (!isList && !isMap(section)) return;
      at[part] = Object.assign(isList ? [] : {}, section);
      at = at[part] as Record<string, unknown>;
    }
    const key = parts.at(-1) ?? to;
    if (at[key] !== undefined && at[key] !== value) {
      this.problem(from, `conflicts with ${this.origin(`spec.${to}`)}; remove one of them`);
      return;
    }
    at[key] = value;
    this.#origins.set(`spec.${to}`, from === '' ? 'spec' : `spec.${from}`);
  }

  problem(path: string, message: string): void {
    this.problems.push({ path: `spec.${path}`, message });
  }

  /** Reports a change of behaviour, which `apply` shows as well as `convert`. */
  warn(path: string, message: string): void {
    this.mapped(path, message);
    this.warnings.push({ path: `spec.${path}`, message });
  }

  mapped(path: string, message: string): void {
    this.report.push({ path: `spec.${path}`, kind: 'mapped', message });
  }

  /** Reports a field that has no effect and keeps its value. */
  ignored(path: string, value: unknown, message: string): void {
    if (value === undefined) return;
    this.report.push({ path: `spec.${path}`, kind: 'ignored', message });
    this.kept[path] = value;
  }

  /** Reports an unknown field and keeps its value. */
  unknown(path: readonly PropertyKey[], value: unknown, message: string): void {
    const text = formatPath(path);
    this.report.push({ path: `spec.${text}`, kind: 'kept', message });
    this.kept[text] = value;
  }

  /** The source path of a converted field, by longest known prefix. */
  origin(path: string): string {
    for (let end = path.length; end > 0; end = parentEnd(path, end)) {
      const from = this.#origins.get(path.slice(0, end));
      if (from !== undefined) return from + path.slice(end);
    }
    return path;
  }
}

const parentEnd = (path: string, end: number): number =>
  Math.max(path.lastIndexOf('.', end - 1), path.lastIndexOf('[', end - 1));

/** Reads the ignored and unknown fields back from the annotations of a converted object. */
export function keptFields(annotations: Loose): Loose {
  return attempt(() => mapAt(JSON.parse(textAt(annotations, KEPT_FIELDS_ANNOTATION) ?? '{}')), {});
}

/** The annotation's new value. A stored annotation stays unless it is replaced, so it becomes `{}` when no field is left. */
export function keptAnnotation(kept: Loose, stored: unknown): string | undefined {
  const needed = [kept, keptFields(mapAt(stored, 'metadata', 'annotations'))].some(
    (fields) => Object.keys(fields).length > 0,
  );
  return needed ? JSON.stringify(redact(kept)) : undefined;
}
