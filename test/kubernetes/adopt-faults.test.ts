// @module-tag adoption
/** One adoption into pods that meets many obstacles, with its key in Vault. The tests build on each other. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type Loose, textAt } from '../../src/model/schema/paths.ts';
import { merge } from '../../src/operator/plan/merge.ts';
import {
  manifestOf,
  operate,
  startWriter,
  untilPodsDeleted,
  untilStatus,
} from '../support/kubernetes/adoption.ts';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import { bitnamiSet, type OldSet } from '../support/kubernetes/oldSets.ts';
import { follow, paste } from '../support/kubernetes/recovery.ts';
import { startVault, type TestVault } from '../support/kubernetes/vault.ts';
import { secretOf } from '../support/suppliedCertificates.ts';

let belay: Installation;
let vault: TestVault;
let set: OldSet;

const manifest = (spec: Loose): Loose => merge(manifestOf(belay), { spec });
const inVault = (name: string): string => `database/${belay.namespace}/${name}`;
const status = (pattern: RegExp): Promise<Loose> => untilStatus(belay, 'orders', pattern);

describe.skipIf(ownCluster() === undefined)('an adoption with obstacles', () => {
  beforeAll(async () => {
    belay = await Installation.create('adopt-faults');
    [vault, set] = await Promise.all([startVault(belay.namespace), bitnamiSet(belay)]);
    await vault.addRole();
    await vault.put(`operator/${belay.namespace}/belay-credentials`, await belay.secret('belay-credentials'));
    await belay.apply(secretOf('vault-tls', { 'ca.crt': vault.ca }));
    const vaultSecretBackend = { enabled: true, address: vault.address, tlsSecretRef: 'vault-tls' };
    await belay.upgrade({ operator: { vaultSecretBackend } });
    // Until it has stopped, the former operator would read the key from the Secret.
    const isOperator = ({ metadata }: { metadata: { name: string } }): boolean =>
      metadata.name.startsWith('belay-operator-');
    await until('one operator', async () => (await belay.list('pods')).filter(isOperator).length === 1);
  });
  afterAll(() => Promise.all([vault?.close(), belay?.remove()]));

  test('a new pod with a vote loses its volume, in the takeover and before an abort', async () => {
    const [expectNoLoss, settings, term] = [await startWriter(set), await set.settings(), await set.term()];
    const entryOf = async (pod: string): Promise<Loose | undefined> =>
      (await set.config())['members'].find(({ host }: Loose) => String(host).startsWith(`${pod}.`));
    const loseVolume = (pod: string): Promise<string> =>
      belay.kubectl('delete', `pvc/data-${pod}`, `pod/${pod}`);
    await vault.put(inVault('old-key'), await belay.secret('shop-mongodb'));
    await belay.apply(
      manifest({ adoption: { keyFileSecretRef: { name: 'old-key' }, minOplogWindow: '1h' } }),
    );
    await status(/of oplog for change streams/);
    // After the first vote, the oplog window holds back only the step-down.
    const { term: _, ...config } = await set.config();
    config['members'][3].votes = 1;
    await set.command({ replSetReconfig: { ...config, version: config['version'] + 1 } });
    await follow(belay, 'orders', 'ResumeAdoption');
    await until('the last vote', async () => (await entryOf('orders-2'))?.['votes'] === 1);

    await loseVolume('orders-1');
    await until('the vote to be removed', async () => (await entryOf('orders-1'))?.['votes'] !== 1);
    await until('the member to vote again', async () => (await entryOf('orders-1'))?.['votes'] === 1);
    expect(await status(/of oplog for change streams/)).toMatchObject({ adoption: { stage: 'Moving' } });

    await loseVolume('orders-2');
    await operate(belay, 'orders', 'AbortAdoption');
    expect([await set.settings(), await set.term()]).toEqual([settings, term]);
    await expectNoLoss();
    await belay.kubectl('delete', 'mdb/orders', '--timeout=4m');
    await untilPodsDeleted(belay, 'orders');
  });

  test('the arbiter is down, another tool changes the set, and a new pod is evicted', async () => {
    const expectNoLoss = await startWriter(set);
    await belay.kubectl('scale', 'sts/shop-mongodb-arbiter', '--replicas=0');
    await belay.apply(manifest({ adoption: { minOplogWindow: '1h' } }));
    await status(/Vault secret \S+shop-mongodb does not exist/);
    await vault.put(inVault('shop-mongodb'), await belay.secret('shop-mongodb'));
    await status(/"stage":"Moving"/);
    await until('the new members to join', async () => (await set.config())['members'].length === 6);
    await until('the eviction', async () => (await belay.evict('orders-0')) === null, 90_000);

    const { term: _, ...config } = await set.config();
    config['members'][1].priority = 2;
    await set.command({ replSetReconfig: { ...config, version: config['version'] + 1 } });
    await status(/ConfigurationConflict/);
    await follow(belay, 'orders', 'ResumeAdoption');
    await belay.apply(manifest({}));
    expect(JSON.stringify(await status(/"stage":"AwaitingFinish"/))).toContain('MemberDown');
    await belay.phase('mdb/orders', 'Running');
    await expectNoLoss();
  });

  test('without the old members, a deletion waits until the adoption is finished, and keeps the data', async () => {
    await belay.kubectl('delete', 'sts/shop-mongodb', '--cascade=foreground');
    await vault.call('DELETE', `secret/metadata/mongodbenterprise/${inVault('shop-mongodb')}`);
    await belay.kubectl('delete', 'mdb/orders', '--wait=false');
    const message = textAt(await status(/CannotAbort/), 'message') ?? '';
    expect(await belay.evict('orders-1', true)).toBeNull();
    await paste(message.slice(message.lastIndexOf('echo ')));
    await belay.kubectl('wait', 'mdb/orders', '--for=delete', '--timeout=4m');

    await belay.apply(manifest({}));
    expect((await belay.phase('mdb/orders', 'Running')).status).toMatchObject({
      adoption: { stage: 'Finished' },
    });
  });

  test('a MongoDBUser gets the name of the replica set', async () => {
    await vault.put(inVault('orders-app-password'), { password: 'app-secret-2' });
    const client = await belay.connect(await belay.addUser('orders'));
    expect(client.options.replicaSet).toBe('rs0');
    expect(await client.db('live').collection('writes').countDocuments()).toBeGreaterThan(0);
  });
});
