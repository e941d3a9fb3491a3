import { mkdirSync, readFileSync, statSync, symlinkSync } from 'node:fs';
import { MongoClient, type MongoClientOptions } from 'mongodb';
import { afterAll, expect, test } from 'vitest';
import { MONGOD, type Running, Workshop } from './launch.testing.ts';

const workshop = new Workshop();
afterAll(() => workshop.clean());

const standalone = (folder = workshop.folder()): string[] => [
  '--dbpath',
  folder,
  '--port',
  '0',
  '--nounixsocket',
];

async function withClient<T>(
  server: Running,
  use: (client: MongoClient) => Promise<T>,
  options: MongoClientOptions = {},
): Promise<T> {
  const client = new MongoClient(`mongodb://127.0.0.1:${server.port}/`, {
    serverSelectionTimeoutMS: 15_000,
    ...options,
  });
  try {
    return await use(await client.connect());
  } finally {
    await client.close();
  }
}

test.concurrent('the official driver finds a standalone that says it is a simulator', async () => {
  const server = await workshop.start(standalone());
  await withClient(server, async (client) => {
    const admin = client.db('admin');
    const hello = await admin.command({ hello: 1 });
    expect(Object.keys(hello)).toEqual([
      'isWritablePrimary',
      'topologyVersion',
      'maxBsonObjectSize',
      'maxMessageSizeBytes',
      'maxWriteBatchSize',
      'localTime',
      'logicalSessionTimeoutMinutes',
      'connectionId',
      'minWireVersion',
      'maxWireVersion',
      'readOnly',
      'ok',
    ]);
    expect(hello).toMatchObject({ isWritablePrimary: true, maxWireVersion: 25 });
    expect(await admin.command({ buildInfo: 1 })).toMatchObject({
      version: '8.0.32-14',
      psmdbVersion: '8.0.32-14',
      versionArray: [8, 0, 32, 0],
      simulator: true,
      modules: ['belay-simulator'],
    });
    const warnings = await admin.command({ getLog: 'startupWarnings' });
    expect(warnings['log'].join('\n')).toContain('Belay simulator');
    expect(await admin.command({ getCmdLineOpts: 1 })).toMatchObject({ parsed: { net: { port: 0 } } });
    expect((await admin.command({ serverStatus: 1 }))['storageEngine'].name).toBe('wiredTiger');
    expect((await admin.command({ serverStatus: 1, none: 1, mem: 1 }))['repl']).toBeUndefined();
    await expect(admin.command({ replSetGetStatus: 1 })).rejects.toMatchObject({ code: 76 });
  });
  expect(await server.stop()).toBe(0);
});

test.concurrent('kill -9 loses nothing that was acknowledged, and the next start says what happened', async () => {
  const folder = workshop.folder();
  const first = await workshop.start(standalone(folder));
  await withClient(first, (client) => client.db('t').collection<{ _id: number }>('c').insertOne({ _id: 7 }));
  expect(await first.stop('SIGKILL')).toBe('SIGKILL');
  expect(readFileSync(`${folder}/mongod.lock`, 'utf8')).toBe(`${first.process.pid}\n`);
  const second = await workshop.start(standalone(folder));
  expect(second.log().map((line) => line.id)).toEqual(expect.arrayContaining([22271, 22302]));
  expect(await withClient(second, (client) => client.db('t').collection('c').find().toArray())).toEqual([
    { _id: 7 },
  ]);
  await second.stop();
  expect(statSync(`${folder}/mongod.lock`).size).toBe(0);
});

test.concurrent('data of a version this binary does not accept ends the start with 62', async () => {
  const folder = workshop.folder();
  await (await workshop.start(standalone(folder), { BELAY_SIM_VERSION: '6.0.20' })).stop();
  const { code, stdout } = await workshop.run(standalone(folder));
  expect(code).toBe(62);
  expect(stdout).toContain(
    "Invalid feature compatibility version value '6.0'; expected '7.0' or '7.3' or '8.0'",
  );
  await (await workshop.start(standalone(folder), { BELAY_SIM_VERSION: '7.0.22-12' })).stop();
});

test.concurrent('a link in BIN_DIR/<version>/bin plays that version, from any folder', async () => {
  const bin = workshop.path('7.0.22-12/bin');
  mkdirSync(bin, { recursive: true });
  symlinkSync(MONGOD, `${bin}/mongod`);
  const { execFileSync } = await import('node:child_process');
  expect(String(execFileSync(`${bin}/mongod`, ['--version'], { cwd: '/' }))).toContain(
    'db version v7.0.22-12',
  );
});
