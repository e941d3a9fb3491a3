/** Builds the Dockerfile on stand-ins for its bases, and runs the image. Each test needs the first. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { Buildah } from '../support/image/buildah.ts';
import { run } from '../support/kubernetes/tools.ts';
import { MONGODB_6, MONGODB_7, MONGODB_8 } from '../support/mongodb.ts';
import { ROOT } from '../support/stack.ts';

const IMAGE = 'localhost/belay:built';
/** A directory that keeps buildah's layers between runs. */
const KEPT = process.env['BELAY_IMAGE_CACHE'];

let buildah: Buildah;
const at = (file: string): string => path.join(buildah.directory, file);
const build = (tag: string): Promise<string> => buildah.build('source', tag, '--build-arg=PBM_SOURCE=go');
const layersOf = async (image: string): Promise<string[]> =>
  JSON.parse(await buildah.run('inspect', '--type=image', image)).OCIv1.rootfs.diff_ids;

/** Runs a script as a user that the image does not know, as OpenShift does. */
async function inImage(script: string): Promise<string> {
  const container = (await buildah.run('from', '--pull-never', IMAGE)).trim();
  onTestFinished(async () => {
    await buildah.run('rm', container);
  });
  return buildah.run('run', '--user=1000770000:0', container, '--', 'sh', '-ec', script);
}

beforeAll(async () => {
  buildah = await Buildah.open(KEPT ?? fs.mkdtempSync(path.join(os.tmpdir(), 'belay-image-')));
  const dockerfile = fs.readFileSync(path.join(ROOT, 'Dockerfile'), 'utf8');
  await buildah.buildBases([...new Set(dockerfile.match(/(?<=^FROM |--from=)\S+:\S+/gm))]);
  fs.rmSync(at('source'), { recursive: true, force: true });
  const filter = (file: string): boolean => !['.git', 'node_modules'].includes(path.basename(file));
  fs.cpSync(ROOT, at('source'), { recursive: true, filter });
}, 3_600_000);

afterAll(() => {
  if (buildah && !KEPT) fs.rmSync(buildah.directory, { recursive: true });
});

test('the Dockerfile builds, and any user can run its programs', { timeout: 3_600_000 }, async () => {
  await build(IMAGE);
  const output = await inImage(
    'belay --version; npm --version; pbm version; restic version; rclone version; mongosh --version; for mongod in /opt/mongodb/*/bin/mongod; do $mongod --version; done; belay install pbm --mongodb 6.0',
  );
  for (const version of [MONGODB_8, MONGODB_7]) expect(output).toContain(`db version v${version}`);
  expect(output).toMatch(/^Version: +2\./m);
  expect(output).toMatch(/^\/opt\/mongodb\/pbm\/2\.(9|10)\./m);
  expect(output).toMatch(/^rclone v?1\./m);
  expect(output).toMatch(/^restic 0\./m);
  expect(output).toMatch(/^2\.\d+\.\d+$/m);
});

test('a change of the source replaces only the last layer', { timeout: 3_600_000 }, async () => {
  fs.appendFileSync(at('source/src/cli/main.ts'), `process.env['BELAY_CHANGED'] = '${Date.now()}';\n`);
  const log = await build(`${IMAGE}-changed`);
  // PBM, restic, rclone and MongoDB.
  const installations = log.match(/(?<=RUN .*node \/opt\/installer\/main\.mjs.*\n).*/g);
  expect(installations).toEqual(Array(4).fill(expect.stringContaining('Using cache')));
  const [before, after] = [await layersOf(IMAGE), await layersOf(`${IMAGE}-changed`)];
  expect(after.filter((layer) => !before.includes(layer))).toEqual(after.slice(-1));
});

test('a container that installs another version keeps no download cache', async () => {
  const output = await inImage(`
    BELAY_INSTALL_DIR=/var/tmp/mongodb belay install ${MONGODB_6}
    /var/tmp/mongodb/${MONGODB_6}/bin/mongod --version
    du -sm /tmp`);
  expect(output).toContain(`db version v${MONGODB_6}`);
  expect(Number(/^(\d+)\s+\/tmp$/m.exec(output)?.[1])).toBeLessThan(20);
});

test('the core journey passes with the image', { timeout: 3_600_000 }, async () => {
  fs.rmSync(at('image.tar'), { force: true });
  await buildah.run('push', IMAGE, `docker-archive:/mnt/image.tar:${IMAGE}`);
  const main = ['test/support/kubernetes/main.ts', 'run', '--image', IMAGE, '--archive', at('image.tar')];
  const core = ['node_modules/.bin/vitest', 'run', 'test/kubernetes/core.test.ts', '--reporter=json'];
  await run(process.execPath, [...main, ...core, `--outputFile=${at('core.json')}`, '--reporter=default'], {
    cwd: ROOT,
  });
  const report = JSON.parse(fs.readFileSync(at('core.json'), 'utf8'));
  expect(report).toMatchObject({ success: true, numPassedTests: report.numTotalTests });
});
