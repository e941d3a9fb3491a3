// Compiles the package's entry points into dist/. npm runs it for `npm pack` and for installations from git, possibly on a
// Node that cannot strip types, so it is plain JavaScript.
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { isAbsolute } from 'node:path';

if (!existsSync('node_modules/rolldown'))
  execFileSync('npm', ['ci', '--global=false', '--prefix=.', '--include=dev', '--ignore-scripts'], {
    stdio: [0, 2, 2],
  });

// Short commands need these packages, and Node would open and link their files one by one at each start.
const BUNDLED = /^(commander|yaml|zod)$/;

const { build } = await import('rolldown');
rmSync('dist', { recursive: true, force: true });
execFileSync(process.execPath, ['scripts/build-agent.mjs', 'dist/agent'], { stdio: [0, 2, 2] });
execFileSync(process.execPath, ['scripts/build-console.mjs', 'dist/console'], { stdio: [0, 2, 2] });
await build({
  input: {
    main: 'src/cli/main.ts',
    fileWorker: 'src/backup/storage/fileWorker.ts',
    copyFiles: 'src/agent/features/backup/snapshots/copyFiles.ts',
    unlockGuard: 'src/agent/features/backup/snapshots/unlockGuard.ts',
    yamlBody: 'src/server/http/yamlBody.ts',
    readiness: 'src/agent/readiness.ts',
    mongod: 'simulator/src/process/mongod.ts',
    mongos: 'simulator/src/process/mongos.ts',
  },
  platform: 'node',
  external: (id) => !id.startsWith('.') && !isAbsolute(id) && !BUNDLED.test(id),
  // Two levels below the package root, like the source files that locate package files relative to themselves.
  output: { dir: 'dist/bin', format: 'esm', keepNames: true },
});

// For `belay version`. The image is built without the repository, and is given the commit.
const describe = ['describe', '--always', '--dirty', '--abbrev=12', '--exclude=*'];
const described = existsSync('.git') ? spawnSync('git', describe, { encoding: 'utf8' }).stdout : null;
writeFileSync('dist/commit', process.env.BELAY_COMMIT || described || '');
