// @module-tag manual
/** Runs the kubectl and helm commands of the manual, with the chart's default values. */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { beforeAll, onTestFinished, test } from 'vitest';
import { applyCrds, Installation } from '../support/kubernetes/installation.ts';
import { clusterCommands, Shell } from '../support/kubernetes/manual.ts';
import { filesOf } from '../support/markdown.ts';
import { PAGES, read } from '../support/pages.ts';

/** These need a damaged installation, Vault, S3, a webhook or an old replica set, so other test files run them. */
const RUN_ELSEWHERE = [
  'docs/tasks/vault.md',
  'docs/tasks/selftest.md',
  'docs/tasks/kubernetes-adopt.md',
  'docs/tasks/kubernetes-gitops.md',
  'docs/tasks/kubernetes-recovery.md',
  'docs/tasks/control-plane-backup.md',
];

// An earlier release's upgrade leaves CRDs that kubectl owns. Helm installs over them only if they are stored unchanged.
beforeAll(() => applyCrds());

test.each(PAGES.filter((page) => clusterCommands(page).length > 0 && !RUN_ELSEWHERE.includes(page)))(
  'B5.2 %s: every command does what the page shows',
  async (page) => {
    const belay = new Installation(`docs-${randomBytes(2).toString('hex')}`);
    onTestFinished(() => belay.remove());
    const shell = new Shell(belay.namespace);
    onTestFinished(() => shell.remove());
    for (const [name, text] of filesOf(read(page))) writeFileSync(path.join(shell.directory, name), text);
    for (const command of clusterCommands(page)) await shell.check(command);
  },
);
