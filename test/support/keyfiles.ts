/** The keys that members accept. */
import { globSync, readFileSync } from 'node:fs';
import { MongoClient } from 'mongodb';
import type { MemberStatus } from '../../src/model/kinds/mongodbStatus.ts';
import { parseKeyfile } from '../../src/model/mongodb/keyfile.ts';
import type { Database } from './database.ts';

/** The different keys in the keyfiles below a directory. */
export const keysBelow = (directory: string): readonly string[] => [
  ...new Set(
    globSync(`${directory}/**/services/*/keyfile`).flatMap((file) => {
      const keys = parseKeyfile(readFileSync(file, 'utf8'));
      return keys.ok ? keys.value : [];
    }),
  ),
];

/** A router refuses logins to `local`. */
export const mongodsOf = async (db: Database): Promise<readonly MemberStatus[]> =>
  (await db.members()).filter(({ state }) => state !== 'ROUTER');

/** How many members let `__system` log in with this key. */
export async function membersAccepting(db: Database, key: string): Promise<number> {
  const { tls, caPem } = await db.login();
  const accepted = await Promise.all(
    (await mongodsOf(db)).map(async ({ host, port }) => {
      const client = new MongoClient(`mongodb://${host}:${port}`, {
        directConnection: true,
        auth: { username: '__system', password: key },
        authSource: 'local',
        authMechanism: 'SCRAM-SHA-256',
        ...(tls ? { tls, ca: caPem } : {}),
      });
      try {
        await client.connect();
        return true;
      } catch (error) {
        if ((error as { code?: number }).code !== 18) throw error;
        return false;
      } finally {
        await client.close();
      }
    }),
  );
  return accepted.filter(Boolean).length;
}
