/** The archive that Zerops unpacks into /var/www: Node, the bundled agent, and the executables `start` and `ready`. */
import { execFile } from 'node:child_process';
import { openAsBlob } from 'node:fs';
import { chmod, copyFile, cp, mkdir, readdir, rm, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { create } from 'tar';
import { usage } from '../../base/error.ts';

const READY_FILE = '/tmp/belay-agent.pid';
const SCRIPTS = {
  // bin/belay explains the flag.
  start: `rm -f ${READY_FILE}\nexport BELAY_READY_FILE=${READY_FILE}\nhere=$(dirname "$0")\nexec "$here/node" --no-allocation-site-pretenuring "$here/agent/main.mjs"`,
  ready: `test -s ${READY_FILE} && kill -0 "$(cat ${READY_FILE})"`,
};

/** Builds the archive in `directory` on first use. */
export function agentArtifact(directory: string, node: string | undefined): () => Promise<Blob> {
  const executable = node ?? ownNode();
  let built: Promise<string> | undefined;
  return async () => {
    built ??= build(resolve(directory), executable);
    try {
      return await openAsBlob(await built);
    } catch (error) {
      built = undefined;
      throw error;
    }
  };
}

function ownNode(): string {
  const { node_shared, node_shared_openssl } = process.config.variables as Record<string, unknown>;
  if (process.platform === 'linux' && process.arch === 'x64' && !node_shared && !node_shared_openssl)
    return process.execPath;
  throw usage(
    "Zerops cannot run this machine's Node executable",
    'set --zerops-node to bin/node of the official Node 26 build for linux-x64',
  );
}

async function build(directory: string, node: string): Promise<string> {
  const [cwd, file] = [join(directory, 'files'), join(directory, 'agent.tar.gz')];
  await rm(cwd, { recursive: true, force: true });
  await mkdir(cwd, { recursive: true });
  await bundle(join(cwd, 'agent'));
  await copyFile(node, join(cwd, 'node'));
  for (const [name, script] of Object.entries(SCRIPTS))
    await writeFile(join(cwd, name), `#!/bin/sh\n${script}\n`);
  // The container's user must not depend on this process's umask.
  for (const name of await readdir(cwd, { recursive: true })) await chmod(join(cwd, name), 0o755);
  // Compression is synchronous, so small reads keep the event loop responsive.
  await create(
    { file, cwd, gzip: { level: 1 }, portable: true, maxReadSize: 256 * 1024 },
    await readdir(cwd),
  );
  await rm(cwd, { recursive: true });
  return file;
}

/** A package contains the bundle; a checkout builds it from its source. */
async function bundle(target: string): Promise<void> {
  const near = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
  if (import.meta.url.endsWith('.ts'))
    await promisify(execFile)(process.execPath, ['scripts/build-agent.mjs', target], {
      cwd: near('../../..'),
    });
  else await cp(near('../agent'), target, { recursive: true });
}
