/** Runs the kubectl and helm commands of the manual, with the chart's default values. */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Installation } from '../support/kubernetes/installation.ts';
import { setting } from '../support/kubernetes/kubectl.ts';
import { run } from '../support/kubernetes/tools.ts';
import { commandsOf, missingLines } from '../support/markdown.ts';
import { PAGES, read } from '../support/pages.ts';
import { ROOT } from '../support/stack.ts';

const commands = (page: string) => commandsOf(read(page)).filter(({ text }) => /^(kubectl|helm) /.test(text));

/** recovery.test.ts causes the damage that this page repairs, and runs its commands. */
const NEEDS_DAMAGE = 'docs/tasks/kubernetes-recovery.md';

test.each(PAGES.filter((page) => page !== NEEDS_DAMAGE && commands(page).length > 0))(
  'B5.2 %s: every command does what the page shows',
  async (page) => {
    const belay = new Installation(`docs-${randomBytes(2).toString('hex')}`);
    const env = [`KUBECONFIG=${setting('BELAY_TEST_KUBECONFIG')}`, `IMAGE=${setting('BELAY_TEST_IMAGE')}`];
    onTestFinished(() => belay.remove());
    const cwd = mkdtempSync(path.join(os.tmpdir(), 'belay-docs-'));
    onTestFinished(() => rmSync(cwd, { recursive: true }));
    for (const folder of ['examples', 'packaging'])
      symlinkSync(path.join(ROOT, folder), path.join(cwd, folder));
    for (const { line, text, output } of commands(page)) {
      const command = text.replace('-n mongodb', `-n ${belay.namespace}`);
      const printed = await run('env', [...env, 'bash', '-o', 'pipefail', '-c', command], { cwd });
      expect.soft(missingLines(output, printed), `${page}:${line}\n${printed}`).toEqual([]);
    }
  },
);
