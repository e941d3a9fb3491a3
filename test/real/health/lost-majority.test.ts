/** A replica set loses its majority for good while an adoption moves its votes. */
import { hostname } from 'node:os';
import type { Document } from 'mongodb';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { urgentRemedies } from '../../../src/model/display/summary.ts';
import type { MemberStatus, MongoDBStatus } from '../../../src/model/index.ts';
import { Site } from '../../support/damage/site.ts';
import { Adoption } from '../../support/external/adoption.ts';
import { APP, ExternalSet } from '../../support/external/replicaSet.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { type ControlPlane, expectOutageReported, OUTAGE_TIME_LIMIT } from '../../support/outage.ts';
import { type Receiver, startReceiver } from '../../support/receiver.ts';
import { Stack } from '../../support/stack.ts';

let stack: Stack;
let site: Site;
let receiver: Receiver;

beforeAll(async () => {
  [stack, receiver] = await Promise.all([Stack.start({ agents: [] }), startReceiver()]);
  stack.patience *= 2;
  site = new Site(stack);
  await stack.server.api.request('PUT', '/api/v1/notification-destinations/oncall', {
    body: { url: receiver.url },
  });
});
afterAll(() => Promise.all([site?.close(), receiver?.close()]));

const controlPlane = (): ControlPlane => ({
  namespace: 'default',
  receiver,
  get: async (path) => {
    const { url, token } = stack.server;
    return (await fetch(url + path, { headers: { authorization: `Bearer ${token}` } })).text();
  },
  describe: (database) => stack.run('describe', 'mongodb', database),
});

const voters = (all: readonly MemberStatus[]): readonly MemberStatus[] =>
  all.filter(({ votes }) => votes === 1);

test('a lost majority sends one critical notification, and one resolution after the advised reconfiguration', {
  timeout: OUTAGE_TIME_LIMIT,
}, async () => {
  const hosts = ['db1', 'db2', 'db3'];
  const [set] = await Promise.all([
    ExternalSet.start({ members: hosts.map(() => ({ hostname: hostname() })) }),
    Promise.all(hosts.map((host) => site.startAgent(host))),
  ]);
  onTestFinished(() => set.stop());
  const db = new Adoption(stack, set, { version: MONGODB, placement: { hosts } });
  const survivor = set.member(2);
  await expectOutageReported(expect, controlPlane(), {
    database: db.name,
    connect: (options) => set.connect(APP, options),
    begin: () => db.storeKey().then(() => db.apply({})),
    isInProgress: ({ adoption, members }) => adoption?.stage === 'Moving' && voters(members).length >= 2,
    // The old primary fails too. With a primary, Belay could give the third new member its vote instead.
    loseMajority: async ({ members }) => {
      const lost = voters(members).slice(0, 2);
      await Promise.all([
        ...lost.map(({ hostName = '' }) => site.powerOff(hostName)),
        set.kill(set.member(0)),
      ]);
      return lost.map(({ name }) => name);
    },
    isSilent: true,
    recover: async () => {
      const { remedies = [], members } = (await db.status()) as MongoDBStatus;
      const urgent = urgentRemedies(remedies);
      expect(remedies[0], 'the outage comes before warnings').toEqual(urgent[0]);
      expect(urgent.at(-1)).toMatchObject({ action: 'ForceReconfigManually', losesData: true });
      const alerts = receiver.requests.flatMap(({ body }) => body.alerts);
      const alert = alerts.find(({ name, type }) => name === db.name && type === 'NotWritable');
      expect(alert?.remedies.map(({ description }) => description)).toContain(urgent.at(-1)?.description);
      const lost = members.filter(({ health }) => health === 'unknown');
      const gone = [set.member(0).host, ...lost.map(({ host, port }) => `${host}:${port}`)];
      const { config } = await set.commandOn(survivor, { replSetGetConfig: 1 });
      config.members = config.members
        .filter(({ host }: Document) => !gone.includes(host))
        .map((row: Document) =>
          row['host'] === survivor.host ? { ...row, votes: 1, priority: 1, hidden: false } : row,
        );
      await set.commandOn(survivor, { replSetReconfig: config, force: true });
      await db.blocked('ConfigurationConflict');
      await stack.run('adopt', 'resume', db.name);
      for (const { hostName = '' } of lost) await stack.run('host', 'lost', hostName, '--yes');
    },
    finish: async () => {
      await db.takenOver();
      expect(await db.managedEntries()).toMatchObject(hosts.map(() => ({ votes: 1 })));
    },
  });
});
