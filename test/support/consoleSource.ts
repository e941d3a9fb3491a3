/** What the console's source can change, so that tests notice a new control. */
import { readdirSync, readFileSync } from 'node:fs';

const WEB = new URL('../../src/web/', import.meta.url);

/** The text of each file, by its path. */
export const CONSOLE_SOURCE: ReadonlyMap<string, string> = new Map(
  readdirSync(WEB, { recursive: true, encoding: 'utf8' })
    .filter((file) => /(?<!\.test)\.tsx?$/.test(file))
    // The console shares this client, and the rows of the remedies, with the command line.
    .concat('../api/latestTarget.ts', '../model/remedies/actions.ts')
    .map((file) => [file, readFileSync(new URL(file, WEB), 'utf8')]),
);

const matches = (pattern: RegExp): readonly RegExpExecArray[] => [
  ...[...CONSOLE_SOURCE.values()].join().matchAll(pattern),
];
const quoted = (code = ''): readonly string[] =>
  [...code.matchAll(/['"]([^'"]+)['"]/g)].map(([, text = '']) => text);

const METHODS: Readonly<Record<string, string>> = { create: 'POST', patch: 'PATCH', delete: 'DELETE' };

/** Each route that the console calls with another method than GET, such as `POST tokens`. */
export const changingRoutes = (): readonly string[] => [
  ...new Set([
    ...matches(/'((?:POST|PUT|PATCH|DELETE) [^']+)'/g).map(([, route = '']) => route),
    ...matches(/<DeletionDialog[^>]+plural="(\w+)"/g).map(
      ([, plural]) => `DELETE namespaces/{ns}/${plural}/{name}`,
    ),
    ...matches(/\b(create|patch|delete)Object\(([^,]+)/g).flatMap(([, verb = '', plurals]) =>
      quoted(plurals)
        .filter((plural) => /^[a-z]+$/.test(plural))
        .map((plural) => `${METHODS[verb]} namespaces/{ns}/${plural}${verb === 'create' ? '' : '/{name}'}`),
    ),
  ]),
];

/** The fixed labels of the buttons that send a form. */
export const submitLabels = (): readonly string[] => [
  ...new Set(
    matches(/\bsubmit=("[^"]+"|\{[^}]+\})/g).flatMap(([, code]) =>
      quoted(code).filter((text) => /^[A-Z]/.test(text)),
    ),
  ),
];
