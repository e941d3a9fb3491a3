/** Asks a server binary whether it accepts a configuration, without starting a server. */
import { execFile } from 'node:child_process';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parse, stringify } from 'yaml';
import { MINUTE } from '../../../base/units.ts';
import type { ConfigInputs } from '../../../protocol/goalConfig.ts';
import { processEnvironment } from '../../../system/environment.ts';
import { PRIVATE } from '../../../system/files.ts';
import { servicePaths } from '../layout.ts';
import { renderConfig } from './render.ts';

const EXIT_BAD_OPTIONS = 2;

/** Returns the server's objection, or null. All managed paths point into a temporary directory below `scratch`. */
export async function checkConfig(
  executable: string,
  inputs: ConfigInputs,
  scratch: string,
): Promise<string | null> {
  const directory = await mkdtemp(join(scratch, 'check-'));
  const paths = servicePaths(directory);
  const ask = async (config: string, flag: string): Promise<Answer> => {
    await writeFile(paths.config, config, { mode: PRIVATE });
    return run(executable, ['--config', paths.config, flag]);
  };
  try {
    const config = renderConfig(inputs, paths, directory);
    const parsed = await ask(config, '--outputConfig');
    // An executable without this flag cannot be asked.
    if (parsed.error.includes("option '--outputConfig'")) return null;
    if (parsed.code !== 0) return parsed.error;
    if (inputs.product === 'mongos') return null;
    // --outputConfig checks names but few values. --shutdown checks the values too, then finds no server in the empty
    // directory. The sections left out can name files that the running member writes.
    const { auditLog: _audit, processManagement: _process, ...rest } = parse(config);
    const applied = await ask(stringify(rest), '--shutdown');
    return applied.code === EXIT_BAD_OPTIONS ? applied.error : null;
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

interface Answer {
  readonly code: number;
  readonly error: string;
}

function run(executable: string, args: readonly string[]): Promise<Answer> {
  const options = { timeout: MINUTE, killSignal: 'SIGKILL', env: processEnvironment({}), cwd: '/' } as const;
  return new Promise((resolve, reject) => {
    execFile(executable, args, options, (failure, stdout, stderr) => {
      // On success, stdout is the configuration, which may contain passwords.
      if (failure === null) return resolve({ code: 0, error: '' });
      const { code, signal } = failure;
      if (typeof code !== 'number')
        return reject(new Error(`the configuration check did not finish (${signal ?? code})`));
      const logged = /"s":"F".*"errmsg":"((?:[^"\\]|\\.)*)"/.exec(stdout)?.[1]?.replaceAll('\\"', '"');
      resolve({ code, error: (logged || stderr.trim().split('\n')[0] || `exit code ${code}`).slice(0, 500) });
    });
  });
}
