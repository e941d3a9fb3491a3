/** One Debian machine with real systemd, set up as the manual says. Each test builds on the previous ones. */
import { mkdtempSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import type { ProductionReport } from '../../src/api/production.ts';
import { HOUR } from '../../src/base/units.ts';
import { Guest } from '../support/systemd/guest.ts';
import { buildImage } from '../support/systemd/image.ts';

vi.setConfig({ testTimeout: HOUR, hookTimeout: HOUR });

const SERVER = '/var/lib/belay/server';
const BELAY = `BELAY_SERVER=https://db1:7717 BELAY_CA_FILE=${SERVER}/ca.pem BELAY_TOKEN=$(cat ${SERVER}/admin.token) belay`;
const STATUS = `curl -sS --cacert ${SERVER}/ca.pem -H "Authorization: Bearer $(cat ${SERVER}/admin.token)" https://db1:7717/api/v1/namespaces/default/mongodb/orders`;
const LOG = '/var/lib/belay/agent/services/*/mongod.log';
const DOCUMENTS = `apiVersion: belay.dev/v1
kind: BackupStorage
metadata: { name: local }
spec: { type: Filesystem, path: /srv/backups }
---
apiVersion: belay.dev/v1
kind: MongoDB
metadata: { name: orders }
spec:
  type: Standalone
  resources: { memory: 1Gi, cpu: 1500m }
  backup: { storage: local, schedules: [{ name: rare, cron: 0 0 29 2 *, type: logical }] }
`;

const scratch = mkdtempSync(path.join(os.tmpdir(), 'belay-systemd-'));
let guest: Guest;

beforeAll(async () => {
  guest = new Guest(await buildImage(scratch), path.join(scratch, 'console.log'));
  await guest.booted();
});

afterEach(async ({ task }) => {
  if (task.result?.state === 'fail')
    process.stderr.write(await guest.run(`journalctl --lines=80; ${STATUS} || true; sync`));
});

afterAll(() => {
  guest?.stop();
  if (!process.env['BELAY_KEEP']) rmSync(scratch, { recursive: true, force: true });
});

async function expectLimits() {
  const cgroup = await guest.run('cut -d: -f3 /proc/$(pidof mongod)/cgroup');
  expect(cgroup).toMatch(/user@\d+\.service\/.*belay-member-.*\.scope$/);
  expect(await guest.run(`cd /sys/fs/cgroup${cgroup}; cat memory.max cpu.max pids.max`)).toBe(
    '1073741824\n150000 100000\nmax',
  );
  expect(await guest.run(STATUS)).not.toContain('not limited');
}

test('the .deb installs on a machine without Node, and starts nothing', async () => {
  expect(await guest.run('command -v node nodejs npm || true')).toBe('');
  await guest.run('dpkg --install /opt/packages/1.deb');
  expect(await guest.run('belay version')).toContain('commit revision-1');
  expect(await guest.run('systemctl is-active belay-server belay-agent || true')).toBe('inactive\ninactive');
});

test('one command sets up the control plane, and one the host', async () => {
  await guest.run('BELAY_INSTALL_SOURCES=none belay setup server --public-url https://db1:7718');
  const printed = await guest.run(`${BELAY} host token db1 --setup 2>/dev/null`);
  const network = '--public-ip 127.0.0.2 --private-cidr 127.0.0.0/8';
  // The guest's shell is root's.
  const command = `BELAY_INSTALL_SOURCES=none ${printed.replace(/sudo \S+/, '')} --bin-dir /opt/mongodb ${network}`;
  expect(await guest.run(command)).toContain('running as host db1');
  expect(await guest.run('cat /etc/belay/agent.env')).not.toContain('belay_join');
});

test("the limits are in the member's cgroup, and it has no privileges", async () => {
  await guest.run(
    `install -d -o belay /srv/backups /srv/backups/other; ${BELAY} apply -f - <<END\n${DOCUMENTS}END`,
  );
  await guest.run(`${BELAY} wait mongodb orders --for Ready --timeout 3m`);
  await expectLimits();
  expect(await guest.run('cd /proc/$(pidof mongod); stat -c %U .; cat status limits')).toMatch(
    /^belay\n.*CapEff:\s0+\n.*open files +64000/s,
  );
  expect(await guest.run('nft list ruleset')).toMatch(/27017.* iifname != "lo" reject/);
});

test('doctor reports kernel settings and startup warnings', async () => {
  expect(await guest.run(`${BELAY} doctor`)).toMatch(/host +db1: vm.swappiness is 60.*mongod +db1: /s);
});

async function kernelCheck() {
  const { checks }: ProductionReport = JSON.parse(
    await guest.run('belay doctor --production --allow-one-machine -o json || true'),
  );
  return checks.find(({ id }) => id === 'kernel');
}

async function expectTunedKernel() {
  const settings =
    await guest.run(`cd /proc/sys; cat vm/swappiness vm/max_map_count net/ipv4/tcp_keepalive_time
    cd /sys/kernel/mm/transparent_hugepage; grep -ho '\\[.*]' enabled defrag; cat khugepaged/max_ptes_none`);
  expect(settings.split('\n')).toEqual(['1', '262144', '120', '[always]', '[defer+madvise]', '0']);
  expect(await kernelCheck()).toMatchObject({ result: 'passed' });
}

test("the production check's fix tunes the kernel", async () => {
  const command = (await kernelCheck())?.findings[0]?.command ?? '';
  expect(await guest.run(command.replace('sudo ', ''))).toContain('tuned the kernel for MongoDB 8.0');
  await guest.until(`belay get host db1 -o json | grep '"connected": true'`);
  await expectTunedKernel();
});

test('setting the host up again restarts the agent, keeps its settings and leaves mongod running', async () => {
  const read = async () => ({
    agent: await guest.run('systemctl show --property=MainPID belay-agent'),
    rest: await guest.run('pidof mongod; sort /etc/belay/agent.env'),
  });
  const before = await read();
  await guest.run('belay setup agent');
  await guest.run(`${BELAY} wait mongodb orders --for Ready`);
  const after = await read();
  expect(after.agent).not.toBe(before.agent);
  expect(after.rest).toBe(before.rest);
});

test('upgrading the package restarts both services, and not mongod', async () => {
  const read = async () => ({
    server: await guest.run('systemctl show --property=MainPID belay-server'),
    agent: await guest.run('systemctl show --property=MainPID belay-agent'),
    mongod: await guest.run('pidof mongod'),
  });
  const before = await read();
  await guest.run('dpkg --install /opt/packages/2.deb');
  await guest.until(`${BELAY} get host db1 -o json | grep '"connected": true'`);
  await guest.run(`${BELAY} wait mongodb orders --for Ready`);
  const after = await read();
  expect(after.server).not.toBe(before.server);
  expect(after.agent).not.toBe(before.agent);
  expect(after.mongod).toBe(before.mongod);
  expect(await guest.run('belay version')).toContain('commit revision-2');
  expect(await guest.run('systemctl cat belay-agent')).toContain('# revision 2');
});

test('a reboot shuts mongod down cleanly, and the database returns with its limits and kernel settings', async () => {
  await guest.reboot();
  await guest.until(`[ $(grep -c 'Transition to primary complete' ${LOG}) -ge 2 ] && ${STATUS}`);
  await guest.run(`${BELAY} wait mongodb orders --for Ready`);
  await expectLimits();
  await expectTunedKernel();
  expect(await guest.run(`grep -c 'mongod shutdown complete' ${LOG}`)).toBe('1');
  expect(await guest.run('systemctl --failed --no-legend')).toBe('');
});

test('pbm-agent takes a backup, and sees only its own directory', async () => {
  await guest.run(`${BELAY} backup create orders --type logical --timeout 3m`);
  expect(await guest.run('ls /srv/backups/default/orders-*')).toContain('.pbm.json');
  expect(await guest.run('ls /proc/$(pidof pbm-agent)/root/srv/backups')).toBe('default');
});

test('purging the package stops the services, and keeps mongod, the data and the master key', async () => {
  const kept = () => guest.run(`pidof mongod; sha256sum /etc/belay/*; ls ${SERVER}/belay.db ${LOG}`);
  const before = await kept();
  expect(await guest.run('dpkg --purge belay')).toContain('are kept');
  expect(await guest.run('systemctl is-active belay-server belay-agent || true')).toBe('inactive\ninactive');
  expect(
    await guest.run(
      'ls -d /usr/bin/belay /usr/lib/belay /etc/systemd/system/*.wants/belay-* 2>/dev/null || true',
    ),
  ).toBe('');
  expect(await kept()).toBe(before);

  await guest.run('dpkg --install /opt/packages/2.deb; belay setup server; belay setup agent');
  await guest.until(`${BELAY} get host db1 -o json | grep '"connected": true'`);
  await guest.run(`${BELAY} wait mongodb orders --for Ready`);
  expect(await guest.run('pidof mongod')).toBe(before.split('\n')[0]);
});
