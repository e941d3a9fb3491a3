import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import pg from 'pg';
import { expect, onTestFinished, test } from 'vitest';
import { systemClock as clock } from '../../../src/server/core/clock.ts';
import { openStore } from '../../../src/store/open.ts';
import { postgresMissing, startPostgres } from '../../support/store/postgres.ts';

const withPostgres = test.skipIf(postgresMissing() !== undefined);
const opens = (url: string) =>
  openStore(url, { clock }).then(
    (store) => store.close().then(() => true),
    () => false,
  );

withPostgres(
  'sslmode verifies the server, and with uselibpqcompat connects exactly when psql does',
  async () => {
    const dir = mkdtempSync(join(tmpdir(), 'belay-sslmode-'));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    const [pem] = ['own', 'other'].map((name) => {
      const args = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=localhost -keyout -'.split(' ');
      const text = execFileSync('openssl', args, { encoding: 'utf8', stdio: 'pipe' });
      writeFileSync(join(dir, name), text);
      return text;
    });
    const [tls, plain] = [await startPostgres(pem), await startPostgres()];
    onTestFinished(() => tls.stop().then(plain.stop));
    for (const server of [tls.url, tls.url.replace('127.0.0.1', 'localhost'), plain.url])
      for (const mode of ['disable', 'allow', 'prefer', 'require', 'verify-ca', 'verify-full', 'requier'])
        for (const root of ['', `&sslrootcert=${dir}/own`, `&sslrootcert=${dir}/other`]) {
          const url = `${server}?sslmode=${mode}${root}`;
          const psql = (to: string) =>
            spawnSync(join(tls.bin, 'psql'), [to, '-c', ''], { env: { HOME: dir } }).status === 0;
          expect.soft(await opens(`${url}&uselibpqcompat=true`), url).toBe(psql(url));
          if (mode !== 'disable')
            expect
              .soft(await opens(url), `strict ${url}`)
              .toBe(psql(url.replace(`=${mode}`, '=verify-full')));
        }
    await expect(openStore(`${tls.url}?sslmode=require`, { clock })).rejects.toMatchObject({
      fix: expect.stringMatching(/sslrootcert.*uselibpqcompat/),
    });
  },
  200_000,
);

withPostgres(
  "a heartbeat passes blocked writers and uses the server's time",
  async () => {
    const postgres = await startPostgres();
    onTestFinished(postgres.stop);
    const store = await openStore(postgres.url, { clock });
    const start = Date.now();
    await store.acquireLeases(['p'], 'one', 1, 0);
    const blocker = new pg.Client(postgres.url);
    await blocker.connect();
    await blocker.query('begin; lock table belay.objects');
    const writes = Array.from({ length: 20 }, (_, i) =>
      store.create({ kind: 'K', namespace: 'n', name: `o${i}`, spec: {} }),
    );
    const reply = await store.heartbeat(
      {
        holder: 'one',
        beat: 1,
        requiredBeat: 0,
        agents: 0,
        unreachable: [],
        renew: ['p'],
        release: [],
        ttl: 5_000,
      },
      0,
    );
    expect(reply.version).toBe(0);
    expect(reply.leases[0]?.expiresAt).toBeGreaterThanOrEqual(start + 5_000);
    await blocker.end();
    await Promise.all(writes);
    await store.close();
  },
  200_000,
);
