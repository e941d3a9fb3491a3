import { expect, test } from 'vitest';
import { BelayError } from '../../../base/error.ts';
import { version } from './version.ts';

test.each([
  [new BelayError('Internal', 'the store is damaged'), 'the store is damaged'],
  [new TypeError('terminated'), 'cannot reach a control plane at http://control:7717'],
])('version tells an error of the control plane from a missing reply: %s', async (failure, expected) => {
  const printed: string[] = [];
  const client = { url: 'http://control:7717', call: () => Promise.reject(failure) };
  const terminal = { out: () => {}, err: (text: string) => printed.push(text) };
  await version({ client, terminal, output: 'table' } as never);
  expect(printed).toEqual([expected]);
});
