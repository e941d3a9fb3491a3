// @module-tag exclusive
// @module-tag manual
/** Follows the manual from `belay init --kubernetes` to a database with backups, on three nodes. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { killNode, ownCluster, startNode } from '../support/kubernetes/cluster.ts';
import { Installation } from '../support/kubernetes/installation.ts';
import { kubectl } from '../support/kubernetes/kubectl.ts';
import { Shell, scripts } from '../support/kubernetes/manual.ts';
import { NODE_ADDRESS } from '../support/kubernetes/vault.ts';
import { bucketOptions, startS3 } from '../support/s3.ts';
import { ROOT } from '../support/stack.ts';

const RECOVERY = 'docs/tasks/control-plane-backup.md';
const ADDED = ['n2', 'n3'] as const;

test.skipIf(!ownCluster())(
  "init's files and the manual's certificate give a database with TLS, a user and backups",
  { timeout: 1_500_000 },
  async () => {
    onTestFinished(async () => {
      if (process.env['BELAY_TEST_KEEP']) return;
      await Promise.all(ADDED.map(killNode));
      await kubectl(['delete', 'node', ...ADDED, '--ignore-not-found']);
    });
    await Promise.all(ADDED.map(startNode));
    const s3 = await startS3({ address: NODE_ADDRESS });
    onTestFinished(() => s3.close());
    const belay = await Installation.create('init');
    onTestFinished(() => belay.remove());
    const shell = new Shell(belay.namespace);
    onTestFinished(() => shell.remove());

    writeFileSync(path.join(shell.directory, 'keys'), `${s3.accessKeyId}:${s3.secretAccessKey}`);
    const storage = `${bucketOptions(s3)} --credentials-file keys`;
    await shell.run(`${ROOT}/bin/belay init ledger --kubernetes -n mongodb ${storage}`);
    await shell.run(scripts('docs/tasks/kubernetes.md', 'Create a production database'));
    await belay.phase('mdb/ledger', 'Running');
    await belay.phase('mdbu/ledger-app', 'Updated');
    const tlsCAFile = path.join(shell.directory, 'ca.crt');
    const client = await belay.connect('ledger-ledger-app-admin', { tlsCAFile });
    expect(client.options.tls).toBe(true);
    await client.db('ledger').collection('entries').insertOne({});

    await shell.run(scripts(RECOVERY, 'Kubernetes: back up'));
    expect(await s3.keys('ledger-backups/_control-plane/')).not.toEqual([]);
    const report = await shell.run(
      'kubectl -n mongodb exec belay-server-0 -- belay doctor --production || true',
    );
    expect(report).toContain('✔ tls');
    expect(report).not.toMatch(/✔ (hosts|clocks|kernel|failure-domains|memory)/);
    await belay.upgrade({ server: { restoreMode: true } });
    expect(await shell.run(scripts(RECOVERY, 'Kubernetes: restore a state backup'))).toContain(
      `paused mongodb ${belay.namespace}/ledger`,
    );
    await belay.upgrade({ server: { restoreMode: false } });
    await belay.cli('wait', 'mongodb', 'ledger', '--for', 'Ready', '--timeout', '5m');
  },
);
