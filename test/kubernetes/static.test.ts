/** Static pods, with images that have different versions of MongoDB. The tests build on each other. */
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { listAt } from '../../src/model/schema/paths.ts';
import { ARCHITECTURE_ANNOTATION } from '../../src/operator/plan/architecture.ts';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { loadImage } from '../support/kubernetes/image.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { setting, until } from '../support/kubernetes/kubectl.ts';
import { MONGODB_7, MONGODB_8 } from '../support/mongodb.ts';

const withImage = (image: string): object => ({
  podSpec: { podTemplate: { spec: { containers: [{ name: 'mongodb-enterprise-database', image }] } } },
});

describe.runIf(ownCluster())('B2.15', () => {
  let belay: Installation;
  let only7: string;
  let only8: string;
  let writer: MajorityWriter | undefined;

  beforeAll(async () => {
    only7 = await loadImage(ownCluster()!, [MONGODB_8]);
    only8 = await loadImage(ownCluster()!, [MONGODB_7]);
    belay = await Installation.create('static', { operator: { mdbDefaultArchitecture: 'static' } });
  });
  afterAll(async () => {
    await writer?.close();
    await belay?.remove();
  });

  const refusal = async (name: string): Promise<string | undefined> =>
    (await belay.phase(`mdb/${name}`, 'Failed')).status?.message;
  const checkPodGone = (): Promise<boolean> =>
    until('the check pod to go', async () => !(await belay.kubectl('get', 'pods')).includes('image-check'));

  test('a new database gets no pod for a version that its image lacks', async () => {
    const annotations = { [ARCHITECTURE_ANNOTATION]: 'non-static' };
    await belay.apply(mongodb('db', { version: '7.0.5', ...withImage(only7) }), {
      ...mongodb('other', { members: 1, version: '8.0.5' }),
      metadata: { name: 'other', annotations },
    });
    expect(await refusal('db')).toMatch(
      `does not have MongoDB 7.0.5, and static pods download nothing. It has ${MONGODB_7}.`,
    );
    expect(await belay.kubectl('get', 'statefulsets', '-o', 'name')).not.toContain('/db');
    await belay.patch('mdb/db', { spec: { version: `${MONGODB_7}-ent` } });
  });

  test('a pod waits for a release that it cannot download, which is refused for static pods', async () => {
    await until('the pod to wait for its build', async () =>
      (await belay.get('mdb/other')).status?.message?.includes('8.0.5 and cannot install it'),
    );
    // A binary that an earlier pod has downloaded.
    const script = `mkdir -p /data/mongodb/8.0.9/bin; cd /data/mongodb/8.0.9/bin; printf '#!/bin/sh\\necho db version v8.0.9' > mongod; chmod +x mongod`;
    await belay.kubectl('exec', 'other-0', '--', 'sh', '-ec', script);
    const before = await belay.processes('other');
    await belay.kubectl('annotate', '--overwrite', 'mdb/other', `${ARCHITECTURE_ANNOTATION}=static`);
    await until('the refusal', async () =>
      (await belay.get('mdb/other')).status?.message?.includes(`It has ${MONGODB_7}, ${MONGODB_8}.`),
    );
    expect(await belay.processes('other')).toEqual(before);

    await belay.patch('mdb/other', { spec: { version: MONGODB_8 } });
    const after = (await belay.phase('mdb/other', 'Running')).status;
    expect([after?.['runningVersions'], after?.['warnings']]).toEqual([
      undefined,
      [expect.stringContaining('without TLS'), expect.stringContaining('debug build')],
    ]);
    const hosts = listAt(JSON.parse(await belay.cli('get', 'hosts', '-o', 'json')), 'items');
    expect(hosts.find((host) => JSON.stringify(host).includes('other-0.'))).toMatchObject({
      status: { executables: { mongod: [MONGODB_7, MONGODB_8] }, installable: [] },
    });
    await belay.kubectl('delete', 'mdb/other', '--wait=false');
  });

  test('no member stops for a version or an image that does not fit', async () => {
    expect((await belay.phase('mdb/db', 'Running')).status).toMatchObject({
      version: MONGODB_7,
      architecture: { mode: 'static' },
    });
    await checkPodGone();
    writer = await MajorityWriter.start(await belay.connect(await belay.addUser('db')), 200);
    const before = await belay.processes('db');
    for (const [version, image, message] of [
      [
        MONGODB_8,
        only7,
        `does not have MongoDB ${MONGODB_8}, and static pods download nothing. It has ${MONGODB_7}.`,
      ],
      [
        MONGODB_7,
        only8,
        `does not have MongoDB ${MONGODB_7}, and static pods download nothing. It has ${MONGODB_8}.`,
      ],
      [MONGODB_8, only8, `does not have MongoDB ${MONGODB_7}, which members run now`],
    ] as const) {
      await belay.patch('mdb/db', { spec: { version, ...withImage(image) } });
      expect(await refusal('db')).toContain(message);
    }
    await belay.patch('mdb/db', { spec: withImage('localhost/absent:1') });
    await until('the pull to be reported', async () =>
      /Checking.*absent:1.*: Pod db-image-check/.test((await belay.get('mdb/db')).status?.message ?? ''),
    );
    expect(await belay.processes('db')).toEqual(before);
  });

  test('one edit changes the image and the version', async () => {
    await belay.patch('mdb/db', { spec: withImage(setting('BELAY_TEST_IMAGE')) });
    await belay.kubectl('wait', 'mdb/db', '--for=condition=Ready', '--timeout=8m');
    const { status } = await belay.get('mdb/db');
    expect([status?.['version'], status?.['runningVersions']]).toEqual([MONGODB_8, undefined]);
    const events = await belay.kubectl(
      'get',
      'events',
      '--field-selector=involvedObject.name=db,type=Warning',
    );
    expect(events).not.toMatch(/NoExecutables|Refused/);
    await checkPodGone();
    await writer?.proceeds();
    expect((await writer?.stop())?.lost).toBe(0);
  });
});
