/** Stored specs are read through today's types without parsing, so a release must have stored every field that the types require. */
import { expect, test } from 'vitest';
import { documentJsonSchema } from '../src/model/reference/jsonSchema.ts';
import { breaks } from './support/interfaces.ts';
import { RELEASES } from './support/release.ts';
import { released } from './support/releaseFixtures.ts';
import { type Schema, storedFields } from './support/storedFields.ts';

test.each(RELEASES)('a spec stored by %s has every field that is required or has a default', (release) => {
  const stored = released(release, 'stored');
  expect(stored).toContain('MongoDB.spec.security requires tls');
  // A release has stored no spec of a type that came after it.
  const laterTypes = [...stored].includes('BackupStorage.spec requires hostKeys')
    ? []
    : ['Azure', 'GCS', 'SFTP'];
  expect(breaks(stored, storedFields(documentJsonSchema(), [...laterTypes, 'MoveData']))).toEqual([]);
});

test('a new field with a default is reported, and a new optional one is not', () => {
  const withFields = (properties: Record<string, Schema>) =>
    storedFields({
      $defs: { Host: { properties: { spec: { properties } } } },
    });
  expect(
    breaks(withFields({ old: {} }), withFields({ old: {}, optional: {}, port: { default: 1 } })),
  ).toEqual(['new: Host.spec requires port']);
});
