import { expect, test } from 'vitest';
import { inlineRefs } from '../../../test/support/jsonRefs.ts';
import { documentJsonSchema, jsonSchema, KINDS } from '../index.ts';

test('inlining the shared definitions restores the schema of every kind', () => {
  const definitions = inlineRefs(documentJsonSchema())['$defs'] as Record<string, unknown>;
  expect(definitions).toHaveProperty('Metadata');
  for (const { kind } of KINDS) {
    const { $schema: _, title: __, ...expected } = jsonSchema(kind) ?? {};
    expect(definitions[kind]).toEqual(expected);
  }
});
