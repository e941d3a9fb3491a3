// @module-tag selftest
/** The manual's commands for `belay selftest` in a pod, with a real S3 service on the node. */

import { expect, onTestFinished, test } from 'vitest';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation } from '../support/kubernetes/installation.ts';
import { clusterCommands, Shell } from '../support/kubernetes/manual.ts';
import { snapshotStorage } from '../support/kubernetes/recovery.ts';
import { startS3 } from '../support/s3.ts';
import { PASSED, resultsOf } from '../support/selftest.ts';

const NODE_ADDRESS = '10.244.0.1';

test.skipIf(ownCluster() === undefined)(
  'the self-test passes in pods, and leaves nothing',
  { timeout: 1_800_000 },
  async () => {
    const s3 = await startS3({ address: NODE_ADDRESS });
    onTestFinished(() => s3.close());
    const belay = await Installation.create('selftest');
    onTestFinished(() => belay.remove());
    const shell = new Shell(belay.namespace);
    onTestFinished(() => shell.remove());
    await belay.apply(...snapshotStorage(s3, 's3'));
    // This quota refuses every pod that has no resource requests.
    await belay.kubectl('create', 'quota', 'requests', '--hard=cpu=4,memory=16Gi');
    await belay.kubectl('wait', 'quota/requests', '--for=jsonpath={.status.used.cpu}', '--timeout=5m');

    const commands = clusterCommands('docs/tasks/selftest.md');
    const logs = commands.findIndex(({ text }) => text.includes(' logs '));
    for (const command of commands.slice(0, logs)) await shell.check(command);
    const log = await shell.run(commands[logs]!.text);
    expect(resultsOf(log), log).toEqual({
      ...PASSED,
      'backup-logical': 'skipped',
      'restore-logical': 'skipped',
    });
    expect(log).toContain(commands[logs]!.output[0]);
    expect(log).not.toContain(s3.secretAccessKey);
    expect(await belay.kubectl('get', 'mdb,statefulsets,pods,pvc', '-o', 'name')).not.toMatch(
      /belay-selftest-\d|mongodb\./,
    );
    for (const kind of ['mongodb', 'backups', 'restores', 'operations'])
      expect(await belay.cli('get', kind, '-n', belay.namespace, '-o', 'name')).toBe('');
    // A check of the storage may be under way.
    await expect.poll(() => s3.keys(), { timeout: 30_000 }).toEqual([]);
    for (const command of commands.slice(logs + 1)) await shell.check(command);
  },
);
