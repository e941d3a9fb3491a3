import { join } from 'node:path';
import { sql } from 'kysely';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import manifest from '../../package.json' with { type: 'json' };
import { scratch } from '../../test/support/agent/scratch.ts';
import { token } from '../../test/support/store/bench.ts';
import { ManualClock } from '../../test/support/store/clock.ts';
import { insertEarlier } from '../../test/support/store/earlier.ts';
import { postgresMissing, startPostgres, type TestPostgres } from '../../test/support/store/postgres.ts';
import { auditRecord } from '../../test/support/store/security-suite.ts';
import { LEASE_TTL } from '../engine/limits.ts';
import { copyStore } from './copy.ts';
import { MIGRATIONS, migrate } from './migrations.ts';
import { dialectOf, openStore } from './open.ts';

const clock = new ManualClock();
const directory = scratch();
afterAll(() => directory.remove());

async function connect(url: string) {
  const dialect = await dialectOf(url, clock);
  onTestFinished(() => dialect.db.destroy());
  return dialect;
}

async function open(url: string) {
  const store = await openStore(url, { clock });
  onTestFinished(() => store.close());
  return store;
}

test('the last step belongs to this release', () => {
  expect(MIGRATIONS.at(-1)?.what).toContain(manifest.version.replace(/\d+$/, ''));
});

function migrationTests(urlOf: (name: string) => string): void {
  test.each([1, 2])(
    'a store of schema %i is copied and migrated with its data',
    async (version) => {
      const [source, before, after] = [
        urlOf(`source${version}`),
        urlOf(`before${version}`),
        urlOf(`after${version}`),
      ];
      const old = await connect(source);
      await migrate(old, MIGRATIONS.slice(0, version));
      await sql`insert into tokens values ('t1', 'api', 'operator', 'ci', 'ab', 5, null, null)`.execute(
        old.db,
      );
      await sql`insert into states values ('u1', 4, '{"a":1}')`.execute(old.db);
      await copyStore(old, await connect(before));
      const session = token('s1', { kind: 'session', role: 'viewer:shop', parent: 't1' });
      for (const url of [source, before]) {
        const store = await open(url);
        expect(await store.getToken('t1')).toEqual(
          token('t1', {
            kind: 'api',
            role: 'operator',
            name: 'ci',
            hash: 'ab',
            createdAt: 5,
            expiresAt: null,
          }),
        );
        expect(await store.loadState('u1')).toEqual({ version: 4, value: { a: 1 } });
        await store.putToken(session);
        await store.appendAudit(auditRecord());
      }
      await copyStore(await connect(source), await connect(after));
      const copy = await open(after);
      await copy.appendAudit(auditRecord({ at: 1 }));
      expect(await copy.getToken('s1')).toEqual(session);
      expect(await copy.audit({ limit: 9 })).toMatchObject([{ at: 1 }, auditRecord()]);
    },
    60_000,
  );

  test('schema 7 rewrites every page of objects, also in a restored copy, and watchers list again', async () => {
    const [source, restored] = [urlOf('source6'), urlOf('restored6')];
    const old = await connect(source);
    await migrate(old, MIGRATIONS.slice(0, 6));
    const status = { rangeEndReason: 'the database was restored' };
    const names = Array.from({ length: 450 }, (_, index) => `backup-${index}`);
    await insertEarlier(old, [
      { kind: 'Backup', name: 'current' },
      ...names.map((name) => ({ kind: 'Backup', name, status })),
    ]);
    await copyStore(old, await connect(restored));
    for (const url of [source, restored]) {
      const store = await open(url);
      const { items, resourceVersion } = await store.list({ kind: 'Backup' });
      const rewritten = items.filter(({ metadata }) => metadata.resourceVersion !== '1');
      expect(rewritten.map(({ metadata, status }) => [metadata.generation, status])).toEqual(
        names.map(() => [1, { ...status, rangeEndCode: 'Restored' }]),
      );
      expect(resourceVersion).toBe('451');
      const watch = store.watch({ kinds: ['Backup'], since: '1', signal: AbortSignal.timeout(60_000) });
      await expect(watch[Symbol.asyncIterator]().next()).rejects.toMatchObject({ code: 'Gone' });
    }
  }, 60_000);
}

describe('SQLite', () => migrationTests((name) => join(directory.path, name)));

describe.skipIf(postgresMissing())('PostgreSQL', () => {
  let server: TestPostgres;
  beforeAll(async () => {
    server = await startPostgres();
    return () => server.stop();
  }, 180_000);
  migrationTests((name) => `${server.url}?schema=${name}`);

  test('the store is not migrated while a control plane holds a lease', async () => {
    const url = `${server.url}?schema=leased`;
    const old = await connect(url);
    await migrate(old, MIGRATIONS.slice(0, 6));
    const renewal = sql`extract(epoch from clock_timestamp()) * 1000 + ${2 * LEASE_TTL}`;
    await sql`insert into leases values ('partition-0', 'old', 1, floor(${renewal}))`.execute(old.db);
    await expect(open(url)).rejects.toMatchObject({ code: 'StoreInUse' });
    await sql`update leases set expires_at = 0`.execute(old.db);
    expect((await open(url)).isOutdated).toBe(false);
  });
});
