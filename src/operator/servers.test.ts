import { hash } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { makeCertificate, tlsFiles } from '../../test/support/certificates.ts';
import { freePort } from '../../test/support/engine/freePort.ts';
import type { Context } from './controllers/reader.ts';
import { requestJson } from './http.ts';
import { createMetrics } from './metrics.ts';
import { readWebhookCredentials, serveWebhooks } from './servers.ts';

test('an eviction is reviewed only for a caller with the token', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'belay-webhook-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const files = await tlsFiles(await makeCertificate('ca'));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  const get = vi.fn();
  const context = { cache: { get } } as unknown as Context;
  const port = await freePort();
  const serve = () =>
    serveWebhooks(
      { host: '127.0.0.1', port },
      () => readWebhookCredentials(directory),
      context,
      createMetrics(context),
      () => true,
    );
  await expect(serve()).rejects.toThrow('eviction-token.sha256');

  const digest = hash('sha256', 'right');
  writeFileSync(join(directory, 'eviction-token.sha256'), `${digest}  -\n`);
  onTestFinished(await serve());
  const post = (path: string) =>
    requestJson(
      new URL(`https://127.0.0.1:${port}${path}`),
      {
        method: 'POST',
        ca: files['ca.crt'],
        servername: 'localhost',
        headers: { 'content-type': 'application/json' },
      },
      { request: { uid: 'u', namespace: 'shop', name: 'web-0' } },
    );
  expect((await post('/evict')).status).toBe(404);
  for (const token of ['', 'wrong', digest]) expect((await post(`/evict/${token}`)).status).toBe(403);
  expect(get).not.toHaveBeenCalled();
  expect((await post('/evict/right?timeout=15s')).body).toMatchObject({
    response: { uid: 'u', allowed: true },
  });
  expect(get).toHaveBeenCalled();
});
