// @module-tag adoption
/** Adoption into pods under a majority writer, with the commands of the manual. */
import { MongoClient } from 'mongodb';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { type Loose, listAt } from '../../src/model/schema/paths.ts';
import { merge } from '../../src/operator/plan/merge.ts';
import { makeCertificate, tlsFiles } from '../support/certificates.ts';
import {
  adapted,
  forCommunity,
  manifestOf,
  operate,
  PAGE,
  startWriter,
  untilPodsDeleted,
  untilStatus,
} from '../support/kubernetes/adoption.ts';
import { Installation } from '../support/kubernetes/installation.ts';
import { kubectl } from '../support/kubernetes/kubectl.ts';
import { bitnamiSet, communitySet, type OldSet, x509Set } from '../support/kubernetes/oldSets.ts';
import { follow, runSection } from '../support/kubernetes/recovery.ts';
import { MONGODB_8 } from '../support/mongodb.ts';
import { read } from '../support/pages.ts';
import { secretOf } from '../support/suppliedCertificates.ts';

let belay: Installation;

beforeAll(async () => {
  belay = await Installation.create('adopt');
});
afterAll(() => belay?.remove());

describe.each([
  {
    shape: 'Bitnami',
    source: 'Bitnami release',
    edit: (text: string) => text,
    name: 'orders',
    start: bitnamiSet,
  },
  {
    shape: 'Community',
    source: 'MongoDBCommunity',
    edit: forCommunity,
    name: 'products',
    start: communitySet,
  },
])('$shape', ({ shape, source, edit, name, start }) => {
  let set: OldSet;
  const run = (heading: string): Promise<void> =>
    runSection(belay, heading, (text) => adapted(belay, edit(text)), PAGE);
  const manifest = (spec: Loose, metadata: Loose = {}): Loose =>
    merge(manifestOf(belay, edit), { metadata, spec });
  const remove = (): Promise<string> => belay.kubectl('delete', `mdb/${name}`, '--timeout=5m');

  beforeAll(async () => {
    set = await start(belay);
    if (shape === 'Community') await run('Prepare a MongoDBCommunity');
  });

  /** Afterwards the replica set and its objects are as before, and nothing of the MongoDB is left. */
  async function expectGivenBack(work: () => Promise<unknown>): Promise<void> {
    const [settings, objects] = [await set.settings(), await set.objects()];
    const expectNoLoss = await startWriter(set);
    await work();
    expect(await set.settings()).toEqual(settings);
    await expectNoLoss();
    await untilPodsDeleted(belay, name);
    expect(await set.objects()).toEqual(objects);
  }

  // Giving a set back does not depend on its shape.
  if (shape === 'Bitnami') {
    test('mistakes create no pod, and an abort during Checking changes nothing', () =>
      expectGivenBack(async () => {
        const taken = set.hosts[0]?.replace(/-0\..*/, '') ?? '';
        await belay.apply(manifest({}, { name: taken }));
        await untilStatus(belay, taken, /NameConflict.*another name/);
        await belay.kubectl('delete', `mdb/${taken}`);
        const keyFileSecretRef = { name: 'wrong', key: 'keyfile' };
        await belay.apply(
          secretOf('wrong', { keyfile: 'anotherKey' }),
          manifest({ adoption: { keyFileSecretRef } }),
        );
        await untilStatus(belay, name, /WrongKey/);
        await belay.apply(manifest({ replicaSetName: null }));
        await untilStatus(belay, name, /SpecDiffers: the replica set differs from spec.replicaSetName/);
        await expect(belay.get(`sts/${name}`)).rejects.toThrow('not found');

        await belay.apply(manifest({ version: MONGODB_8, members: 1 }));
        expect(await untilStatus(belay, name, /but spec.version is 8/)).toMatchObject({
          adoption: { stage: 'Checking' },
        });
        await operate(belay, name, 'AbortAdoption');
        await untilStatus(belay, name, /AdoptionAborted/);
        await remove();
      }));

    test('deleting the resource during AwaitingFinish gives the set back first', () =>
      expectGivenBack(async () => {
        await belay.apply(manifest({}));
        await belay.phase(`mdb/${name}`, 'Running');
        await untilStatus(belay, name, /"stage":"AwaitingFinish"/);
        await expect(belay.patch(`mdb/${name}`, { spec: { adoption: null } })).rejects.toThrow(
          'cannot be removed',
        );
        await expect(belay.kubectl('delete', `mdb/${name}`, '--cascade=foreground')).rejects.toThrow(
          'foreground',
        );
        await remove();
      }));
  }

  test(`the page moves the set with one election`, async () => {
    await set.untilPriorityTakeover();
    const expectNoLoss = await startWriter(set);
    const [term, objects, config] = [await set.term(), await set.objects(), await set.config()];
    await run('Review');
    if (shape === 'Bitnami') {
      await untilStatus(belay, name, /the replica set differs from spec.memberConfig,/);
      await untilStatus(belay, name, /Belay runs no arbiters, so it removes shop-mongodb-arbiter-0/);
    }
    expect(await set.config()).toEqual(config);
    await run('Move the members');
    const { status } = await belay.phase(`mdb/${name}`, 'Running');
    expect(await set.term()).toBe(term + 1);
    expect(status?.['adoption']).toMatchObject({ externalMembers: [set.hosts[0]] });
    expect(status?.['adoption']).not.toHaveProperty('specPatch');
    expect(await set.objects()).toEqual(objects);

    await run('Finish');
    await run(`Clean up a ${source}`);
    expect((await belay.phase(`mdb/${name}`, 'Running')).status).not.toHaveProperty('adoption');
    await expectNoLoss();
    const [uri = ''] =
      /mongodb\+srv:\S+/.exec(adapted(belay, edit(read(PAGE)).split('## Finish')[1] ?? '')) ?? [];
    const client = new MongoClient(uri.replace('USER:PASSWORD', 'root:root-secret-1'));
    onTestFinished(() => client.close());
    expect((await client.db('admin').command({ replSetGetStatus: 1 }))['members']).toHaveLength(3);
    await remove();
  });
});

test('belay adopt prints the resource for a mongodb+srv string, and members with X.509 are adopted', async () => {
  const ca = await makeCertificate('ca');
  const domain = `${belay.namespace}.svc.cluster.local`;
  const issue = (service: string, attributes = 'O=Example, OU=ledger'): ReturnType<typeof tlsFiles> =>
    tlsFiles(ca, { names: [`*.${service}.${domain}`], attributes });
  const pemOf = (files: Awaited<ReturnType<typeof issue>>): string => files['tls.key'] + files['tls.crt'];
  const set = await x509Set(belay, ca.cert, pemOf(await issue('ledger')));
  const expectNoLoss = await startWriter(set);
  const [term, files] = [await set.term(), await issue('books-svc')];

  const inServer = (script: string, input: string): Promise<string> =>
    kubectl(['-n', belay.namespace, 'exec', '-i', 'belay-server-0', '--', 'sh', '-c', script], input);
  await inServer('cat > /tmp/ca.pem', ca.cert);
  const uri = `mongodb+srv://ledger.${domain}/?tlsCAFile=/tmp/ca.pem`;
  const command = `BELAY_ADOPT_URI='${uri}' belay adopt books --kubernetes --certificate /dev/stdin`;
  const printed = parse(await inServer(command, pemOf(files)));
  expect(printed.spec.adoption).not.toHaveProperty('keyFileSecretRef');
  await belay.apply(
    secretOf('adopted-books-cert', await issue('books-svc', 'O=Example, OU=other')),
    merge(printed, { spec: { members: 3, adoption: { minOplogWindow: '5s' } } }),
  );
  const { adoption } = await untilStatus(belay, 'books', /CannotAdopt/);
  expect(listAt(adoption, 'findings')).toMatchObject([{ code: 'WrongCertificate' }]);
  await belay.apply(secretOf('adopted-books-cert', files));
  await untilStatus(belay, 'books', /"stage":"AwaitingFinish"/);
  await follow(belay, 'books', 'FinishAdoption');
  await belay.phase('mdb/books', 'Running');

  const pem = pemOf(files);
  const login = { ca: ca.cert, cert: pem, key: pem, authMechanism: 'MONGODB-X509' } as const;
  const member = new MongoClient(`mongodb+srv://books-svc.${domain}/`, login);
  onTestFinished(() => member.close());
  const admin = member.db('admin');
  expect(await admin.command({ getParameter: 1, clusterAuthMode: 1 })).toMatchObject({
    clusterAuthMode: 'x509',
  });
  expect(await admin.command({ replSetGetStatus: 1 })).toMatchObject({
    term: term + 1,
    members: [{}, {}, {}],
  });
  await expectNoLoss();
});
