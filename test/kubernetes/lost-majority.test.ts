import { once } from 'node:events';
import { get } from 'node:https';
import { text } from 'node:stream/consumers';
import { type ExpectStatic, test } from 'vitest';
import type { MongoDBStatus } from '../../src/model/index.ts';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb, primaryPod } from '../support/kubernetes/installation.ts';
import { kubectl } from '../support/kubernetes/kubectl.ts';
import { follow } from '../support/kubernetes/recovery.ts';
import {
  type ControlPlane,
  expectOutageReported,
  OUTAGE_TIME_LIMIT,
  type Outage,
} from '../support/outage.ts';
import { type Receiver, startReceiver } from '../support/receiver.ts';

const NODE_ADDRESS = '10.244.0.1';
let belay: Installation;
let receiver: Receiver;

async function connectToControlPlane(): Promise<ControlPlane> {
  const { namespace } = belay;
  const token = (await belay.cli('token', 'create', 'tests', '--role', 'viewer')).trim();
  const { data } = await belay.get<{ data: Record<string, string> }>('configmap/belay-ca');
  const options = { agent: false, ca: data['mms-ca.crt'], headers: { authorization: `Bearer ${token}` } };
  return {
    namespace,
    receiver,
    get: async (path) => {
      const request = get(`https://belay.${namespace}.svc.cluster.local:7717${path}`, options);
      return text((await once(request, 'response'))[0]);
    },
    describe: (database) => belay.kubectl('describe', `mdb/${database}`),
  };
}

/** The resource tells a Kubernetes user the same. */
const expectReported = async (expect: ExpectStatic, outage: Outage): Promise<void> =>
  expectOutageReported(expect, await connectToControlPlane(), {
    ...outage,
    whileDown: async ({ message }: MongoDBStatus) => {
      const { status } = await belay.get(`mdb/${outage.database}`);
      expect.soft(status?.phase).not.toBe('Running');
      expect.soft(status).toMatchObject({
        message: expect.stringContaining(message ?? ''),
        health: { state: 'Down' },
        conditions: expect.arrayContaining([expect.objectContaining({ type: 'Available', status: 'False' })]),
      });
      const events = await belay.kubectl('events', `--for=mdb/${outage.database}`, '--types=Warning');
      expect.soft(events).toContain('MajorityLost');
    },
  });

test.runIf(ownCluster())(
  'two lost claims send one critical notification, and the advised ForceReconfig one resolution',
  { timeout: OUTAGE_TIME_LIMIT },
  async ({ expect, onTestFinished }) => {
    [belay, receiver] = await Promise.all([Installation.create('outage'), startReceiver(NODE_ADDRESS)]);
    onTestFinished(() => belay.remove().then(() => receiver.close()));
    const set = ['belay', 'notifications', 'set', 'oncall', '--url-file', '-'];
    await kubectl(['-n', belay.namespace, 'exec', '-i', 'belay-server-0', '--', ...set], receiver.url);
    await belay.apply(mongodb('wiped'));
    await belay.phase('mdb/wiped', 'Running');
    const secret = await belay.addUser('wiped');
    const client = await belay.connect(secret);
    const primary = await primaryPod(client);
    const lost = [primary, primary === 'wiped-0' ? 'wiped-1' : 'wiped-0'];
    const items = client.db('shop').collection('items');
    await expectReported(expect, {
      database: 'wiped',
      connect: (options) => belay.connect(secret, options),
      begin: () => items.insertOne({ item: 'rope' }, { writeConcern: { w: 3 } }),
      isInProgress: () => true,
      loseMajority: async () => {
        const resources = lost.flatMap((pod) => [`pvc/data-${pod}`, `pod/${pod}`]);
        await belay.deleteTogether(resources, '--now');
        return lost;
      },
      recover: () => follow(belay, 'wiped', 'ForceReconfig'),
      finish: async () => {
        await belay.phase('mdb/wiped', 'Running', 600_000);
        expect(await client.db('admin').command({ replSetGetStatus: 1 })).toMatchObject({
          votingMembersCount: 3,
        });
        expect(await items.distinct('item')).toEqual(['rope']);
      },
    });
  },
);
