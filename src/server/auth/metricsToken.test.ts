import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { makeApi } from '../../../test/support/server/rig.ts';
import { metricsTokenIn } from './metricsToken.ts';

test('the metrics token follows its file, and opens no other route', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'belay-metrics-'));
  const file = join(directory, 'token');
  const api = await makeApi(() => ({ isMetricsToken: metricsTokenIn(file) }));
  onTestFinished(() => api.close().finally(() => rmSync(directory, { recursive: true })));
  const status = async (token: string, path = '/api/v1/metrics'): Promise<number> =>
    (await api.call('GET', path, { token })).status;
  const token = 'a-token-of-the-test';
  expect([await status(token), await status(''), await status(api.token.viewer)]).toEqual([401, 401, 200]);
  writeFileSync(file, `${token}\n`);
  expect([await status(token), await status(token, '/api/v1/hosts')]).toEqual([200, 401]);
  writeFileSync(file, 'short');
  expect([await status(token), await status('short')]).toEqual([401, 401]);
});
