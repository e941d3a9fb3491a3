/** A one-member replica set on a Unix socket, as a live server or as a rehearsal's copy. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MongoClient } from 'mongodb';
import { MONGODB_DIR } from '../mongodb.ts';

export interface BareServer {
  readonly uri: string;
  /** Has the agent's application name, so it is not sampled. */
  readonly agent: MongoClient;
  readonly app: MongoClient;
}

/** Keeps its files in `directory`, and shuts down cleanly, so that another version can open them. */
export async function withBareServer<T>(
  directory: string,
  version: string,
  role: 'live' | 'copy',
  work: (server: BareServer) => Promise<T>,
): Promise<T> {
  const isNew = !existsSync(path.join(directory, 'data'));
  mkdirSync(path.join(directory, 'data'), { recursive: true });
  const parameters = ['shutdownTimeoutMillisForSignaledShutdown=0', `ttlMonitorEnabled=${role === 'live'}`];
  const child = spawn(
    'setpriv',
    [
      ...['--pdeathsig', 'KILL', path.join(MONGODB_DIR, version, 'bin', 'mongod'), '--replSet', 'rs0'],
      ...['--dbpath', 'data', '--logpath', 'mongod.log', '--logappend', '--wiredTigerCacheSizeGB', '0.25'],
      ...['--bind_ip', './mongod.sock', '--nounixsocket'],
      ...parameters.flatMap((parameter) => ['--setParameter', parameter]),
    ],
    { cwd: directory, stdio: 'ignore' },
  );
  const exited = once(child, 'exit');
  const uri = `mongodb://${encodeURIComponent(path.join(directory, 'mongod.sock'))}/?directConnection=true`;
  const connect = (appName: string): MongoClient =>
    new MongoClient(uri, { appName, serverSelectionTimeoutMS: 120_000 });
  const [agent, app] = [connect('belay-agent'), connect('shop')];
  try {
    const admin = agent.db('admin');
    if (isNew)
      await admin.command({ replSetInitiate: { _id: 'rs0', members: [{ _id: 0, host: './mongod.sock' }] } });
    while (!(await admin.command({ hello: 1 }))['isWritablePrimary']) await sleep(100);
    return await work({ uri, agent, app });
  } finally {
    await Promise.all([agent.close(), app.close()]);
    child.kill('SIGTERM');
    await exited;
  }
}
