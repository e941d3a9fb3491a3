// @module-tag downloads
/** Builds the files of a release and inspects them. It installs nothing; test/systemd installs the .deb. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import pkg from '../../../package.json' with { type: 'json' };
import { ARCHITECTURES, type Architecture } from '../../../scripts/package/linux.ts';
import { ownCommit } from '../../../src/cli/core/version.ts';
import { Database } from '../../support/database.ts';
import { installOnce, run } from '../../support/kubernetes/tools.ts';
import { LONG, ROOT, Stack } from '../../support/stack.ts';

const cwd = fs.mkdtempSync(path.join(os.tmpdir(), 'belay-packages-'));
const machine = ARCHITECTURES[process.arch as Architecture];
const DEB = `belay_${pkg.version}-1_${machine.deb}.deb`;
const RPM = `belay-${pkg.version}-1.${machine.rpm}.rpm`;
const SBOM = `belay-${pkg.version}-${process.arch}.cdx.json`;
const CHART = `belay-chart-${pkg.version}.tgz`;
const sh = (script: string): Promise<string> => run('sh', ['-ec', script], { cwd });

/** Debian's rpm, unpacked with its libraries. */
async function rpm(args: string, program = 'rpm'): Promise<string> {
  const tools = await installOnce('rpm', async (directory) => {
    fs.mkdirSync(directory);
    const needed = `apt-get install --simulate --no-install-recommends rpm | sed -n 's/^Inst \\([^ ]*\\).*/\\1/p'`;
    await run(
      'sh',
      ['-ec', `apt-get download rpm rpm-common $(${needed}); for deb in *.deb; do dpkg -x $deb .; done`],
      { cwd: directory },
    );
  });
  return sh(
    `LD_LIBRARY_PATH=$(echo ${tools}/usr/lib/*-linux-gnu) RPM_CONFIGDIR=${tools}/usr/lib/rpm ${tools}/usr/bin/${program} --dbpath ${cwd}/rpmdb ${args} ${RPM}`,
  );
}

beforeAll(async () => {
  await run('flock', ['package.json', 'npm', 'run', 'package', '--', '--arch', process.arch, '--out', cwd], {
    cwd: ROOT,
  });
  await sh(`dpkg-deb --extract ${DEB} deb`);
}, 4 * LONG);
afterAll(() => process.env['BELAY_KEEP'] || fs.rmSync(cwd, { recursive: true, force: true }));

test('the checksums cover every file, and the chart has the version', async () => {
  const checked = (await sh('sha256sum --check SHA256SUMS')).match(/^\S+(?=: OK$)/gm);
  expect(checked?.sort()).toEqual([DEB, RPM, SBOM, CHART, `belay-${pkg.version}.tgz`].sort());
  expect(await sh(`tar -xOf ${CHART} belay/Chart.yaml`)).toContain(`version: ${pkg.version}`);
  await sh(`tar -xf ${CHART}; diff -r belay ${ROOT}/packaging/helm/belay`);
});

test("both packages have the same files, all of them root's and readable, and none with data or settings", async () => {
  const deb = (await sh(`dpkg-deb --contents ${DEB}`)).trim().split('\n');
  expect(deb.filter((line) => !/^(l|[-d]rw.r-.r-.).* root\/root /.test(line))).toEqual([]);
  const files = (await sh('cd deb; find . ! -type d | cut -c2-')).trim().split('\n').sort();
  expect(files.filter((file) => !file.startsWith('/usr/lib/belay/'))).toEqual([
    '/usr/bin/belay',
    '/usr/lib/systemd/system/belay-agent.service',
    '/usr/lib/systemd/system/belay-server.service',
  ]);
  const listed = (
    await rpm(`--query --package --queryformat '[%{FILEMODES:perms} %{FILEUSERNAME} %{FILENAMES}\\n]'`)
  )
    .trim()
    .split('\n');
  expect(
    listed.filter(
      (line) =>
        !/^(l|[-d]rw.r-.r-.)\S* root \/usr\/(bin\/belay|lib\/belay|lib\/systemd\/system\/belay)/.test(line),
    ),
  ).toEqual([]);
  expect(listed.flatMap((line) => /^[^d]\S* root (.*)/.exec(line)?.[1] ?? []).sort()).toEqual(files);
  expect(listed).toContain(`-rwxr-xr-x root /usr/lib/belay/node_modules/node-linux-${process.arch}/bin/node`);
  expect(await rpm('--checksig', 'rpmkeys')).toContain('digests OK');
  expect(await rpm('--query --package --scripts')).toContain('try-restart');
  expect(
    (await rpm('--query --package --requires')) + (await sh(`dpkg-deb --field ${DEB} Depends`)),
  ).not.toMatch(/node|npm/);
});

test('the SBOM names the dependencies, Node and the libraries of the console, and no build tool', () => {
  const { components } = JSON.parse(fs.readFileSync(path.join(cwd, SBOM), 'utf8')) as {
    components: { name: string }[];
  };
  const names = components.map(({ name }) => name);
  expect(names).toEqual(
    expect.arrayContaining([...Object.keys(pkg.dependencies), `node-linux-${process.arch}`, 'react']),
  );
  expect(names).not.toContain('vitest');
});

test("the .deb's belay shows its commit, serves the console and runs a database without Node on PATH", async () => {
  const PATH = path.join(cwd, 'tools');
  await sh(`mkdir tools; ln -s /usr/bin/* tools; rm -f tools/node tools/nodejs tools/npm tools/npx`);
  const stack = await Stack.start({ executable: path.join(cwd, 'deb/usr/bin/belay'), env: { PATH } });
  onTestFinished(() => stack.stop());
  expect(await stack.run('version')).toContain(`commit ${ownCommit()}`);
  expect(fs.readlinkSync(`/proc/${stack.server.process.pid}/exe`)).toContain(`${cwd}/deb/usr/lib/belay/`);
  expect(await (await fetch(stack.server.url, { headers: { accept: 'text/html' } })).text()).toContain(
    '/assets/',
  );
  const orders = await Database.create(stack, 'orders', { type: 'Standalone' });
  expect(await orders.withClient((client) => client.db('shop').collection('a').insertOne({}))).toMatchObject({
    acknowledged: true,
  });
});
