import type { Command } from 'commander';
import { expect, test } from 'vitest';
import { buildProgram } from '../src/cli/program.ts';
import { KINDS } from '../src/model/kinds/registry.ts';
import { jsonSchema } from '../src/model/reference/jsonSchema.ts';

const REQUIREMENT_ID = /\b[A-E]\d{1,2}\.\d+\b|\b[A-Z]{3}-\d\d\b|\([A-ELS]\d{1,2}\)/;

/** Each pattern with the term to use instead. */
const NONSTANDARD: readonly (readonly [RegExp, string])[] = [
  [REQUIREMENT_ID, 'no requirement id'],
  [/\b(nobody|somebody|whoever)\b/i, 'a named subject'],
  [/\bverbs?\b/i, 'command'],
  [/\bhand(s|ed)?[ -]over\b/i, 'step down'],
  [/\bheirs?\b/i, 'electable secondary'],
  [/\bgive[ns]? back\b/i, 'release'],
  [/\bfirst copy\b/i, 'initial sync'],
  [/\bjudge[sd]?\b/i, 'check'],
  [/\btold\b/i, 'reported'],
  [/\bremarks?\b/i, 'warning'],
  [/\bstand-in\b/i, 'simulator'],
  [/\banew\b/i, 'recreate'],
  [/\bfor good\b/i, 'permanently'],
];

const violations = (texts: readonly string[]): readonly string[] =>
  texts.flatMap((text) =>
    NONSTANDARD.flatMap(([pattern, term]) => {
      const match = pattern.exec(text.replace(/\s+/g, ' '));
      return match === null ? [] : [`"${match[0]}" (use ${term}) in: ${text.split('\n')[0]}`];
    }),
  );

function helpPages(command: Command): readonly string[] {
  const chunks: string[] = [];
  command.configureOutput({ writeOut: (text) => chunks.push(text) }).outputHelp();
  return [chunks.join(''), ...command.commands.flatMap(helpPages)];
}

function descriptions(schema: unknown): readonly string[] {
  if (typeof schema !== 'object' || schema === null) return [];
  return Object.entries(schema).flatMap(([key, value]) =>
    key === 'description' && typeof value === 'string' ? [value] : descriptions(value),
  );
}

test('the check finds requirement ids and nonstandard terms, and accepts technical names', () => {
  expect(violations(['voters (A13.3)', 'see CFG-02', 'limits (C4)', 'primaries hand\n  over'])).toHaveLength(
    4,
  );
  expect(violations(['Amazon S3, SCRAM-SHA-256, X.509, CVE-2026-1234'])).toEqual([]);
});

test('help text uses standard terms', () => {
  const pages = helpPages(buildProgram('0'));
  expect(pages.join('\n')).toContain('Usage: belay maintenance create');
  expect(violations(pages)).toEqual([]);
});

test.each(KINDS)('the field descriptions of $kind use standard terms', ({ kind, description }) => {
  const fields = descriptions(jsonSchema(kind));
  expect(fields).not.toEqual([]);
  expect(violations([description, ...fields])).toEqual([]);
});
