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
const BUNDLED = /^(commander|eventsource-parser|yaml|zod)$/;

const { build } = await import('rolldown');
rmSync('dist', { recursive: true, force: true });
execFileSync(process.execPath, ['scripts/build-agent.mjs', 'dist/agent'], { stdio: [0, 2, 2] });
execFileSync(process.execPath, ['scripts/build-console.mjs', 'dist/console'], { stdio: [0, 2, 2] });
const bundle = (input, groups = []) =>
  build({
    input,
    platform: 'node',
    external: (id) => !id.startsWith('.') && !isAbsolute(id) && !BUNDLED.test(id),
    // Two levels below the package root, like the source files that locate package files relative to themselves.
    output: { dir: 'dist/bin', format: 'esm', keepNames: true, codeSplitting: { groups } },
  });
// Each file delays the start. One has what every command needs, and one what `belay get` needs besides.
// yamlBody starts its own file as a worker, so it is an entry of the bundle that imports it.
await bundle({ main: 'src/cli/main.ts', yamlBody: 'src/server/http/yamlBody.ts' }, [
  { name: 'program', test: /src\/cli\/(program|core\/display\/failures)\.ts$/, priority: 1 },
  { name: 'get', test: /src\/cli\/features\/resources\/get\.ts$/ },
]);
await bundle({
  fileWorker: 'src/backup/storage/fileWorker.ts',
  copyFiles: 'src/agent/features/backup/snapshots/copyFiles.ts',
  unlockGuard: 'src/agent/features/backup/snapshots/unlockGuard.ts',
  readiness: 'src/agent/readiness.ts',
  mongod: 'simulator/src/process/mongod.ts',
  mongos: 'simulator/src/process/mongos.ts',
});

// For `belay version`. The image is built without the repository, and is given the commit.
const describe = ['describe', '--always', '--dirty', '--abbrev=12', '--exclude=*'];
const described = existsSync('.git') ? spawnSync('git', describe, { encoding: 'utf8' }).stdout : null;
writeFileSync('dist/commit', process.env.BELAY_COMMIT || described || '');
