/** An external client. It runs in its own network namespace and takes calls from the test. */
import { connect, type TLSSocket } from 'node:tls';
import { MongoClient } from 'mongodb';

const clients = new Map<string, MongoClient>();
const sockets = new Set<TLSSocket>();

const calls = {
  /** Keeps one driver client per string. Returns the address that the primary advertises. */
  async write(uri: string): Promise<string> {
    const client = clients.get(uri) ?? new MongoClient(uri, { serverSelectionTimeoutMS: 90_000 });
    clients.set(uri, client);
    await client
      .db('shop')
      .collection('orders')
      .insertOne({}, { writeConcern: { w: 'majority' } });
    const hello = await client.db('admin').command({ hello: 1 });
    return hello['me'] ?? hello['msg'];
  },

  /** Whether a TLS server responds. With `ca`, its certificate must cover the host. The connection stays open. */
  reaches: (host: string, port: number, ca: string | null = null): Promise<boolean> =>
    new Promise((resolve) => {
      const socket = connect(
        { host, port, ...(ca === null ? { rejectUnauthorized: false } : { ca }) },
        () => {
          sockets.add(socket.setKeepAlive(true, 1000).resume());
          resolve(true);
        },
      );
      socket.on('error', () => resolve(false)).on('close', () => sockets.delete(socket));
    }),

  openConnections: async (): Promise<number> => sockets.size,
};
export type Calls = typeof calls;

process.on('message', ([name, ...args]: [keyof Calls, ...unknown[]]) => {
  Reflect.apply(calls[name], null, args).then(
    (value: unknown) => process.send?.({ value }),
    (error: unknown) => process.send?.({ error: String(error) }),
  );
});
