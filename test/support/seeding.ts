/** Databases that seed their members, and comparisons of those members. */
import { expect } from 'vitest';
import { windowPolicy } from './archive.ts';
import { withDeployment } from './comparison/deployment.ts';
import type { Database, Fields } from './database.ts';

export const SEEDED: Fields = {
  initialSync: 'Snapshot',
  maintenance: { interruption: 'Allowed' },
  ...windowPolicy(),
};

/** Checks the status against the server's own count of initial syncs. */
export async function expectMethod(
  db: Database,
  name: string,
  method: 'Snapshot' | 'Logical',
  reason = '',
): Promise<void> {
  const member = await db.member({ name, stage: 'active', health: 'healthy' });
  expect(member.initialSync).toMatchObject({ method, reason: expect.stringContaining(reason) });
  const { metrics } = await db.commandOn(member, { serverStatus: 1 });
  expect(Number(metrics.repl.initialSync.completed)).toBe(Number(method === 'Logical'));
}

/** The members of each replica set reach the same `dbHash` and number of indexes in every database. */
export const expectEqualMembers = (db: Database): Promise<void> =>
  withDeployment(db, async ({ sets }) => {
    for (const { primary, members } of sets) {
      const { databases } = await primary.db().admin().listDatabases({ nameOnly: true });
      for (const { name } of databases.filter((each) => each.name !== 'local')) {
        const digests = (): Promise<string[]> =>
          Promise.all(
            members.map(async ({ client }) => {
              const { collections } = await client.db(name).command({ dbHash: 1 });
              const { indexes } = await client.db(name).command({ dbStats: 1 });
              return JSON.stringify([name, collections, indexes]);
            }),
          );
        await expect
          .poll(async () => [...new Set(await digests())], { timeout: 30_000, interval: 300 })
          .toHaveLength(1);
      }
    }
  });
