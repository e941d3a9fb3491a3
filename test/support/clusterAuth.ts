/** How the processes of a database authenticate to each other. */
import { MongoClient } from 'mongodb';
import { expect } from 'vitest';
import type { Database, Fields } from './database.ts';

export const internalCluster = (value: 'keyFile' | 'X509', security: Fields = {}): Fields => ({
  security: { ...security, authentication: { internalCluster: value } },
});

/** Asks every process, routers included. */
export async function expectAuthMode(db: Database, mode: string): Promise<void> {
  const replies = await db.commandOnEach({ getParameter: 1, clusterAuthMode: 1 });
  expect([...new Set(replies.map((reply) => reply['clusterAuthMode']))]).toEqual([mode]);
}

/** For each process, the user that it takes the certificate for, or `refused`. */
export async function usersOf(db: Database, pem: string): Promise<readonly string[]> {
  const { caPem } = await db.login();
  return Promise.all(
    (await db.members()).map(async ({ host, port }) => {
      const client = new MongoClient(`mongodb://${host}:${port}`, {
        directConnection: true,
        authMechanism: 'MONGODB-X509',
        tls: true,
        ca: caPem,
        cert: pem,
        key: pem,
      });
      try {
        const { authInfo } = await client.db('admin').command({ connectionStatus: 1 });
        return String(authInfo.authenticatedUsers[0].user);
      } catch (error) {
        if ((error as Error).name !== 'MongoServerError') throw error;
        return 'refused';
      } finally {
        await client.close();
      }
    }),
  );
}
