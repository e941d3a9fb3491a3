/** Runs the kubectl, helm and vault commands of the manual. */
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { blocksOf, commandsOf, missingLines, type ShownCommand } from '../markdown.ts';
import { read } from '../pages.ts';
import { ROOT } from '../stack.ts';
import { setting } from './kubectl.ts';
import { run } from './tools.ts';

function section(page: string, heading: string): string {
  const part = read(page)
    .split(/^## /m)
    .find((one) => one.startsWith(`${heading}\n`));
  if (part === undefined) throw new Error(`${page} has no section ${heading}`);
  return part;
}

/** The commands of a page, or of its section with this heading. */
export function clusterCommands(page: string, heading?: string): readonly ShownCommand[] {
  const part = heading === undefined ? read(page) : section(page, heading);
  return commandsOf(part).filter((command) => /^(kubectl|helm|vault) /.test(command.text));
}

/** The `sh` blocks of a section, as one script that stops at the first failure. */
export function scripts(page: string, heading: string): string {
  const blocks = blocksOf(section(page, heading)).filter(({ language }) => language === 'sh');
  return ['set -e', ...blocks.flatMap(({ lines }) => lines)].join('\n');
}

/** A working directory like a checkout, in which the namespace `mongodb` stands for another. */
export class Shell {
  readonly directory: string = mkdtempSync(path.join(os.tmpdir(), 'belay-docs-'));
  readonly #namespace: string;
  readonly #env: readonly string[];

  /** `env` has items like NAME=VALUE. */
  constructor(namespace: string, env: readonly string[] = []) {
    this.#env = env;
    this.#namespace = namespace;
    for (const folder of ['examples', 'packaging'])
      symlinkSync(path.join(ROOT, folder), path.join(this.directory, folder));
  }

  run(text: string): Promise<string> {
    const env = [`KUBECONFIG=${setting('BELAY_TEST_KUBECONFIG')}`, `IMAGE=${setting('BELAY_TEST_IMAGE')}`];
    const command = text
      .replace(/(-n|namespaces?) mongodb\b/g, `$1 ${this.#namespace}`)
      .replaceAll('.mongodb.svc', `.${this.#namespace}.svc`);
    return run('env', [...env, ...this.#env, 'bash', '-o', 'pipefail', '-c', command], {
      cwd: this.directory,
    });
  }

  /** Throws if the command fails, or does not print what the page shows. */
  async check({ text, output }: ShownCommand): Promise<void> {
    const printed = await this.run(text);
    const missing = missingLines(output, printed);
    if (missing.length > 0) throw new Error(`${text}\ndid not print\n${missing.join('\n')}\nbut\n${printed}`);
  }

  remove(): void {
    rmSync(this.directory, { recursive: true });
  }
}
