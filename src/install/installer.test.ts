import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { create } from 'tar';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { type Scratch, scratch } from '../../test/support/agent/scratch.ts';
import {
  checksumLine,
  releaseArchive,
  releaseList,
  type Site,
  startSite,
} from '../../test/support/agent/site.ts';
import { DEFAULT_VERSION } from '../model/index.ts';
import { archiveTargets } from './distributions.ts';
import { Installer } from './installer.ts';
import { MONGODB, mongodbInstaller, orderForData } from './mongodb.ts';
import { OWN_PROCESSOR, PROCESSORS } from './processor.ts';
import { type InstallFlags, preferConda } from './settings.ts';
import { communitySource, perconaSource } from './vendor.ts';

const NAME = `mongodb-linux-${OWN_PROCESSOR.kernel}-debian12-8.0.5.tgz`;
const OTHER = OWN_PROCESSOR === PROCESSORS.x64 ? PROCESSORS.arm64 : PROCESSORS.x64;
const FOREIGN_NAME = NAME.replace(OWN_PROCESSOR.kernel, OTHER.kernel);
let folder: Scratch;
let site: Site;
let cache: string;
let archive: Buffer;

const release = (version: string): Promise<Buffer> => releaseArchive(() => `echo db version v${version}`);
const installer = (flags: InstallFlags = {}, dataDir?: string): Installer =>
  mongodbInstaller(
    { installSources: 'mirror', installMirror: site.url, ...flags },
    { BELAY_INSTALL_DIR: cache },
    dataDir,
  );
const downloads = (): number => site.requests.filter(({ url }) => url === `/${NAME}`).length;
const contents = (): readonly unknown[] => readdirSync(cache, { recursive: true });

function publish(content: Buffer): void {
  site.files.set(`/${NAME}`, content).set('/SHA256SUMS', checksumLine(NAME, content));
}

beforeEach(async () => {
  folder = scratch();
  cache = join(folder.path, 'cache');
  site = await startSite();
  archive = await release('8.0.5');
  publish(archive);
});
afterEach(() => {
  site.close();
  folder.remove();
});

test('A1.7 concurrent installations download once, and the cache works with installation off', async () => {
  const shared = installer();
  const paths = await Promise.all([shared, shared, installer()].map((one) => one.install('8.0.5')));
  const off = installer({ installSources: 'none' });
  expect([...paths, await off.install('8.0.5')]).toEqual(Array(4).fill(join(cache, '8.0.5')));
  expect(downloads()).toBe(1);
  await expect(off.install('8.0.6')).rejects.toThrow('turned off');
});

test.each<[string, () => unknown]>([
  ['checksum mismatch', () => site.files.set(`/${NAME}`, 'other')],
  ['HTTP 404', () => site.files.delete(`/${NAME}`)],
  ['contains no SHA-256', () => site.files.set('/SHA256SUMS', '<html>')],
  ['cannot unpack', () => publish(archive.subarray(0, 60))],
  ['has version 8.0.4', async () => publish(await release('8.0.4'))],
])('a failure (%s) leaves nothing behind and can be retried', async (reason, damage) => {
  await damage();
  const one = installer();
  await expect(one.install('8.0.5')).rejects.toThrow(reason);
  expect(contents()).toEqual(['.builds']);
  publish(archive);
  expect(existsSync(await one.install('8.0.5'))).toBe(true);
});

test('an unfinished installation is invisible, and closing removes it', async () => {
  site.files.set(`/${NAME}`, new Promise(() => {}));
  const one = installer();
  const outcome = one.install('8.0.5').catch(String);
  await expect.poll(downloads).toBe(1);
  expect(existsSync(join(cache, '8.0.5'))).toBe(false);
  await one.close();
  expect(await outcome).toContain('interrupted');
  expect(contents()).toEqual(['.builds']);
});

test('abandoned builds and dangling links are removed, installed builds are kept', async () => {
  const builds = join(cache, '.builds');
  await installer().install('8.0.5');
  rmSync(builds, { recursive: true });
  await installer().install('8.0.5');
  const kept = readdirSync(builds);
  mkdirSync(join(builds, '8.0.5_killed'));
  for (const name of readdirSync(builds)) utimesSync(join(builds, name), 0, 0);
  await expect(installer().install('8.0.6')).rejects.toThrow('lists no archive');
  expect(readdirSync(builds)).toEqual(kept);
  expect(kept).toHaveLength(1);
});

test('the probe lists supported server releases and is cached', async () => {
  const names = [
    NAME,
    `percona-server-mongodb-7.0.40-22-${OWN_PROCESSOR.kernel}.noble-minimal.tar.gz`,
    FOREIGN_NAME.replace('8.0.5', '8.0.4'),
    'mongodb-5.0.1.tgz',
    'other-8.0.1.tgz',
  ];
  site.files.set('/SHA256SUMS', names.map((name) => checksumLine(name, archive)).join(''));
  const one = installer();
  expect(one.installable).toBeNull();
  await one.probe();
  await one.probe();
  expect(one.installable).toEqual(['7.0.40-22', '8.0.5']);
  expect(site.requests).toHaveLength(1);
});

test('one mirror serves both processors', async () => {
  site.files.set('/SHA256SUMS', [FOREIGN_NAME, NAME].map((name) => checksumLine(name, archive)).join(''));
  await installer().install('8.0.5');
  expect(downloads()).toBe(1);
});

test("a build for the other processor is refused, and one on a moved volume stays until this host's has arrived", async () => {
  const header = Buffer.alloc(20);
  header.write('\x7fELF', 'latin1');
  header.writeUInt16LE(OTHER.elf, 18);
  const mongod = join(await installer().install('8.0.5'), 'bin/mongod');
  writeFileSync(mongod, header);
  const file = join(folder.path, 'foreign.tgz');
  await create({ file, cwd: cache, follow: true }, ['8.0.5']);
  await expect(installer({ archive: file }).install('8.0.5')).rejects.toThrow(
    `the build is for ${OTHER.kernel}, but this host is ${OWN_PROCESSOR.kernel}`,
  );
  expect(readFileSync(mongod)).toEqual(header);
  await installer().install('8.0.5');
  expect(readFileSync(mongod, 'utf8')).toContain('db version');
});

test('an arm64 host is offered the Community releases that exist for it, and no Percona Server', async () => {
  const names = ['x86_64-debian12-7.0.9', 'x86_64-debian12-8.0.6', 'aarch64-ubuntu2204-8.0.6'];
  site.files.set('/current.json', releaseList(...names.map((name) => `mongodb-linux-${name}.tgz`)));
  const { percona, community } = archiveTargets('debian12');
  const sources = [
    perconaSource(() => percona, site.url, PROCESSORS.arm64),
    communitySource(() => community, { list: site.url, archives: site.url }, PROCESSORS.arm64),
  ];
  const one = new Installer(MONGODB, [cache], sources);
  await one.probe();
  expect(one.installable).toEqual(['8.0.6']);
  expect(one.problems).toEqual(['vendor (Percona): no archives are published for arm64']);
});

test('mirror credentials are sent and stay out of errors', async () => {
  site.files.delete(`/${NAME}`);
  const error = await installer({ installMirror: site.url.replace('//', '//me:hunter%402@') })
    .install('8.0.5')
    .catch(String);
  expect(error).toContain('HTTP 404');
  expect(error).not.toContain('hunter');
  expect(site.requests.at(-1)?.headers.authorization).toBe(`Basic ${btoa('me:hunter@2')}`);
});

test('a directory mirror follows a failed source, and the data directory replaces an unwritable cache', async () => {
  writeFileSync(join(folder.path, NAME), archive);
  writeFileSync(join(folder.path, 'SHA256SUMS'), checksumLine(`./${NAME}`, archive));
  cache = '/dev/null/cache';
  const flags = { installSources: 'conda,mirror', installMirror: folder.path };
  await expect(installer(flags).install('8.0.5')).rejects.toThrow('not writable');
  expect(await installer(flags, folder.path).install('8.0.5')).toBe(join(folder.path, 'mongodb/8.0.5'));
});

test('an archive is checked against the checksum file next to it', async () => {
  const file = join(folder.path, 'any name.tgz');
  writeFileSync(file, archive);
  writeFileSync(`${file}.sha256`, '0'.repeat(64));
  await expect(installer({ archive: file }).install('8.0.5')).rejects.toThrow('checksum mismatch');
  rmSync(`${file}.sha256`);
  expect(existsSync(await installer({ archive: file }).install('8.0.5'))).toBe(true);
});

test('both vendors offer and install what their sites have', async () => {
  const percona = `/percona-server-mongodb-8.0/percona-server-mongodb-${DEFAULT_VERSION}/binary/tarball/percona-server-mongodb-${DEFAULT_VERSION}-x86_64.noble-minimal.tar.gz`;
  const pinned = await release(DEFAULT_VERSION);
  const newest = NAME.replace('8.0.5', '8.0.6');
  site.files
    .set(percona, pinned)
    .set(`${percona}.sha256sum`, checksumLine(percona, pinned))
    .set(`/linux/${NAME}`, archive)
    .set(`/linux/${NAME}.sha256`, checksumLine(NAME, archive))
    .set(`/linux/${newest}`, 'other')
    .set(`/linux/${newest}.sha256`, checksumLine(newest, archive))
    .set('/current.json', releaseList(newest, NAME.replace('8.0.5', '8.0.7-rc0')));
  const one = new Installer(
    MONGODB,
    [cache],
    [
      perconaSource(() => ['trixie', 'noble'], site.url, PROCESSORS.x64),
      communitySource(() => ['debian13', 'debian12'], { list: site.url, archives: site.url }),
    ],
  );
  await one.probe();
  expect(one.installable).toEqual([DEFAULT_VERSION, '8.0.6']);
  for (const version of [DEFAULT_VERSION, '8.0.5']) expect(existsSync(await one.install(version))).toBe(true);
  const later = (text: string): string => text.replaceAll(DEFAULT_VERSION, '8.0.99-30');
  for (const [file, content] of [...site.files]) site.files.set(later(file), content);
  one.expect(['8.0.99-30', '8.0.100-31', '../other']);
  await one.probe();
  expect(one.installable).toEqual([DEFAULT_VERSION, '8.0.6', '8.0.99-30']);
  await expect(one.install('8.0.6')).rejects.toThrow('checksum mismatch');
}, 120_000);

test('a vendor that cannot be queried offers nothing and gives the reason', async () => {
  const one = new Installer(
    MONGODB,
    [cache],
    [
      perconaSource(() => ['trixie', 'noble'], site.url, PROCESSORS.x64),
      communitySource(() => ['debian13', 'debian12'], { list: site.url, archives: site.url }),
    ],
  );
  await one.probe();
  expect(one.installable).toEqual([]);
  expect(one.problems.join()).toMatch(/Percona.*HTTP 404.*Community.*HTTP 404/);
});

test.each([
  ['larger than 4', ' '.repeat(5 * 2 ** 20)],
  ['is not a list of releases', '<html>Log in to this network</html>'],
])('a release list is refused: %s', async (reason, content) => {
  site.files.set('/current.json', content);
  const source = communitySource(() => ['debian12'], { list: site.url, archives: site.url });
  await expect(source.versions(new AbortController().signal)).rejects.toThrow(reason);
});

test('a build that does not run is withdrawn and downloaded once, until another process installs it', async () => {
  publish(await releaseArchive(() => 'echo no libcurl >&2; exit 127'));
  const one = installer();
  await one.probe();
  await expect(one.install('8.0.5')).rejects.toThrow('libcurl');
  await expect(one.install('8.0.5')).rejects.toThrow('libcurl');
  expect([one.installable, downloads(), contents()]).toEqual([[], 1, ['.builds']]);
  publish(archive);
  await installer().install('8.0.5');
  expect(one.installable).toEqual(['8.0.5']);
});

test('invalid settings and versions are refused', async () => {
  expect(() => installer({ installSources: 'conda,apt' })).toThrow('"apt" is not an install source');
  expect(() => installer({ installMirror: 'ftp://127.0.0.1' })).toThrow('HTTP or HTTPS');
  expect(() => installer({ installMirror: '' })).toThrow('none is configured');
  for (const version of ['8.0', '../8.0.5', '5.0.1'])
    await expect(installer().install(version)).rejects.toThrow('not a supported release');
});

test('a silent vendor gives way to the next source', async () => {
  for (const path of ['/silent', '/silent/current.json']) site.files.set(path, new Promise(() => {}));
  const url = `${site.url}/silent`;
  const one = new Installer(
    MONGODB,
    [cache],
    [
      perconaSource(() => ['noble'], url, PROCESSORS.x64),
      communitySource(() => ['debian12'], { list: url, archives: url }),
      ...installer().sources,
    ],
  );
  const [directory] = await Promise.all([one.install('8.0.5'), one.probe()]);
  expect(existsSync(directory)).toBe(true);
  expect(one.problems).toEqual(Array(2).fill(expect.stringContaining('did not respond within 8 s')));
});

test('vendors come first, except in the demo and for data that conda-forge fits', () => {
  const env = { BELAY_INSTALL_DIR: cache };
  const { sources } = mongodbInstaller({}, env);
  const demo = mongodbInstaller(preferConda({}, env), env).sources;
  const condaFirst = [
    demo,
    orderForData(sources, '7.0.34', 75, false),
    orderForData(sources, '7.0.34', 0, true),
  ];
  const condaLast = [
    sources,
    orderForData(demo, '7.0.34', 57, false),
    orderForData(sources, '8.0.23', 75, true),
    orderForData(sources, '7.0.34', 0, false),
  ];
  for (const order of condaFirst) expect(order[0]?.name).toBe('conda');
  for (const order of condaLast) expect(order.at(-1)?.name).toBe('conda');
});
