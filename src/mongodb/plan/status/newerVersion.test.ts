import { expect, test } from 'vitest';
import { host } from '../../../../test/support/plan/fixtures.ts';
import { situation, statusOf } from '../../../../test/support/plan/statuses.ts';
import type { Machine } from '../../../platforms/hosts/placement/machine.ts';

const offering = (...installable: string[]): Partial<Machine> => ({ installable });
const OFFER = offering('8.0.29-13', '8.0.33-15', '8.0.100-20');

test.each<[string, Partial<Machine>, Partial<Machine>, string | undefined]>([
  ['every host can install it', OFFER, OFFER, '8.0.100-20'],
  ['one host offers only an earlier one', OFFER, offering('8.0.33-15'), '8.0.33-15'],
  ['one host has it installed', OFFER, { executables: { mongod: ['8.0.33-15'] } }, '8.0.33-15'],
  ['one host has no source', OFFER, offering(), undefined],
  ['one host has yet to query its sources', OFFER, { installable: null }, undefined],
  ['one agent is disconnected', OFFER, { ...OFFER, connected: false }, undefined],
  ['it is of another distribution', offering('8.0.40'), offering('8.0.40'), undefined],
  ['it is of another series', offering('8.3.7-1'), offering('8.3.7-1'), undefined],
  ['it is older', offering('8.0.29-13'), offering('8.0.29-13'), undefined],
])('the newer version when %s', (_, others, last, expected) => {
  const input = situation();
  const hosts = [host('db1', others), host('db2', others), host('db3', last)];
  const status = statusOf({ ...input, observed: { ...input.observed, hosts } });
  expect(input.desired.version).toBe('8.0.32-14');
  expect(status.newerVersion).toBe(expected);
});
