/** What Belay's CLI does to a database of the operator appears in the resources. */
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { auditedWrites, ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb } from '../support/kubernetes/installation.ts';
import { until } from '../support/kubernetes/kubectl.ts';
import { paste, resource, s3Keys, s3Storage } from '../support/kubernetes/recovery.ts';
import { PBM_SCHEDULES } from '../support/pbmSchedules.ts';
import { startS3, type TestS3 } from '../support/s3.ts';

const mongodbResourceRef = { name: 'orders' };
let belay: Installation;
let s3: TestS3;

const field = (name: string, path: string) => belay.kubectl('get', name, `-o=jsonpath={${path}}`);
const reconcile = (name: string) =>
  belay.kubectl('annotate', '--overwrite', name, `example.com/at=${Date.now()}`);

async function run(kind: string, name: string, spec: object): Promise<void> {
  await belay.apply(resource(kind, name, { mongodbResourceRef, ...spec }));
  await belay.phase(`${kind.toLowerCase()}s.belay.dev/${name}`, 'Succeeded');
}

describe.skipIf(ownCluster() === undefined)("the CLI in the control plane's pod", () => {
  beforeAll(async () => {
    s3 = await startS3({ address: '10.244.0.1' });
    belay = await Installation.create('cli');
    await belay.apply(
      s3Keys(s3),
      s3Storage(s3),
      mongodb('orders', { members: 1, backup: { storage: 'main', schedules: PBM_SCHEDULES } }),
    );
    await belay.phase('mdb/orders', 'Running');
    await run('Backup', 'first', { type: 'logical' });
  });
  afterAll(async () => {
    await belay?.remove();
    await s3?.close();
  });

  test('a clone is refused with dataSource, and an operation is shown', async () => {
    await expect(belay.cli('restore', 'clone', 'orders', 'copy', '--backup', 'first')).rejects.toThrow(
      'spec.dataSource',
    );
    await belay.cli('restart', 'orders');
    await reconcile('mdb/orders');
    await until('the operation', async () =>
      (await field('mdb/orders', '.status.otherObjects[*].state')).includes('Succeeded'),
    );
    await until('its Event', async () =>
      (await belay.kubectl('get', 'events', '--field-selector=reason=ChangedOutsideKubernetes')).includes(
        '(Restart) is Succeeded',
      ),
    );
  });

  test('a Restore stops promising an undo when its data expires', async () => {
    await run('Restore', 'back', { backup: 'first', keepFor: '20s' });
    const restore = 'restores.belay.dev/back';
    expect(await field(restore, '.status.undoUntil')).not.toBe('');
    await until('the expiry', async () => (await field(restore, '.status.undoUntil')) === '');
    expect((await belay.get(restore)).status).toMatchObject({
      phase: 'Succeeded',
      message: expect.stringContaining('it can no longer be undone'),
    });
  });

  test('B2.12 polling a finished Backup and Restore writes nothing', async () => {
    const writes = () =>
      auditedWrites(`system:serviceaccount:${belay.namespace}:belay-operator`).filter(({ requestURI }) =>
        /\/(backups|restores)\//.test(requestURI),
      );
    const before = writes();
    await Promise.all(['backups.belay.dev/first', 'restores.belay.dev/back'].map(reconcile));
    await sleep(6_000);
    expect(writes()).toEqual(before);
  });

  test('a deleted backup is Gone, and leaves the contents of its storage', async () => {
    const listed = async (): Promise<string> => {
      await reconcile('mdb/orders');
      return field('backupstorage/main', '.status.contents[*].restoreTo');
    };
    const time = await field('backups.belay.dev/first', '.status.restoreTo');
    await reconcile('backupstorage/main');
    await until('the listing', async () => (await listed()).includes(time));
    await belay.cli('backup', 'delete', 'first', '--yes');
    expect((await belay.phase('backups.belay.dev/first', 'Failed')).status).toMatchObject({
      state: 'Missing',
    });
    await until('the new listing', async () => !(await listed()).includes(time), 120_000);
  });

  test('a name whose data is gone can be reused with another type by the advised command', async () => {
    await belay.kubectl('delete', 'mdb/orders', 'pvc/data-orders-0', 'secret/orders-recovery-record');
    await belay.apply(mongodb('orders', { type: 'Standalone' }));
    const message = (await belay.phase('mdb/orders', 'Failed')).status?.message ?? '';
    const [command] = /belay delete [^;]*/.exec(message) ?? [message];
    await paste(`kubectl -n ${belay.namespace} exec belay-server-0 -- ${command}`);
    await belay.phase('mdb/orders', 'Running');
  });
});
