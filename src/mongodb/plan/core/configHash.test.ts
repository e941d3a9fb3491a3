import { expect, test } from 'vitest';
import { formatConfigHash, parseConfigHash } from './configHash.ts';
import { configFingerprint } from './configInputs.ts';

const STORED =
  '{"config":{"a":"} {x}"},"cpus":null,"domains":["a.org"],"memoryBytes":1024,"tlsMode":"disabled"}';
const SETTINGS = {
  tlsMode: 'disabled',
  mongodConfig: { a: '} {x}' },
  certificateDomains: ['a.org'],
  memoryBytes: 1024,
  cpus: null,
} as const;

test.each([undefined, '', 'cfg/a:1,b:2'])(
  'the stored format is kept with the config servers %s',
  (servers) => {
    const stored = servers === undefined ? STORED : `${STORED} ${servers}`;
    expect(configFingerprint(SETTINGS, undefined, servers)).toBe(stored);
    const parsed = parseConfigHash(stored);
    expect(parsed).toMatchObject({ config: { a: '} {x}' }, memoryBytes: 1024 });
    expect(parsed?.configServers).toBe(servers);
    expect(parsed && formatConfigHash(parsed)).toBe(stored);
  },
);

test.each([undefined, '', 'abc', '{abc}'])('%s has no settings', (text) => {
  expect(parseConfigHash(text)).toBeNull();
});
