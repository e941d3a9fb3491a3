import { mkdtempDisposableSync } from 'node:fs';
import os from 'node:os';
import { expect, test } from 'vitest';
import { addressesOf, saveAddresses, withSavedAddresses } from './upAddresses.ts';

test('the public URL gives the defaults, and later starts keep it', () => {
  using directory = mkdtempDisposableSync(`${os.tmpdir()}/belay-up-`);
  const next = (): object => addressesOf(withSavedAddresses({}, directory.path));
  expect(next()).toEqual({ agentListen: '127.0.0.1:7718', address: 'localhost' });
  saveAddresses({ publicUrl: ['https://db1.example.com:8000'] }, directory.path);
  expect(next()).toMatchObject({ agentListen: '0.0.0.0:8000', address: 'db1.example.com' });
  saveAddresses({ publicUrl: ['https://localhost:7718'] }, directory.path);
  expect(next()).toMatchObject({ agentListen: '127.0.0.1:7718', address: 'localhost' });
});

test.each([
  ['db1:7718', 'is not an https URL'],
  ['https://db1:7718/agents', 'without a path'],
  ['https://192.0.2.1:7718', 'members advertise a DNS name'],
])('--public-url %s is refused', (url, message) => {
  expect(() => addressesOf({ publicUrl: [url] })).toThrow(message);
});
