// @module-tag exclusive
// @module-tag upgrade
/** `helm upgrade` from the chart and image of a release, with the manual's commands. */
import { randomBytes } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { listAt, textAt } from '../../src/model/schema/paths.ts';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { loadRelease } from '../support/kubernetes/image.ts';
import {
  applyCrds,
  CHART,
  Installation,
  mongodb,
  primaryPod,
  SMALL,
} from '../support/kubernetes/installation.ts';
import { helm, kubectl, setting, until } from '../support/kubernetes/kubectl.ts';
import { clusterCommands, Shell } from '../support/kubernetes/manual.ts';
import { FIRST_CHART, PREVIOUS_RELEASE, type Release } from '../support/release.ts';

const LIMIT = { timeout: 1_500_000 };

/** A release's chart in one namespace, which manages the databases of another. */
async function install(release: Release) {
  const { image, chart } = await loadRelease(ownCluster()!, release);
  const id = randomBytes(2).toString('hex');
  const [belay, team] = [new Installation(`upgrade-${id}`), new Installation(`team-${id}`)];
  const shell = new Shell(belay.namespace);
  onTestFinished(async () => {
    shell.remove();
    await applyCrds();
    await belay.remove();
    await team.remove();
  });
  for (const { namespace } of [belay, team]) {
    await kubectl(['create', 'namespace', namespace]);
    await kubectl(['label', 'namespace', namespace, 'pod-security.kubernetes.io/enforce=restricted']);
  }
  await applyCrds(chart);
  const values = { ...SMALL, image, watchNamespaces: [team.namespace], projectNamespaces: [team.namespace] };
  await helm(
    ['install', 'belay', chart, '-n', belay.namespace, '--skip-crds', '--values=-', '--wait'],
    JSON.stringify(values),
  );

  const pods = async (name: string) =>
    (await team.list('pods')).filter(({ metadata }) => new RegExp(`^${name}-\\d$`).test(metadata.name));
  const problem = (name: string, code: string, text = '') =>
    until(`${name} to have the problem ${code}: ${text}`, async () =>
      listAt((await team.get(`mdb/${name}`)).status, 'problems').find(
        (one) => textAt(one, 'code') === code && textAt(one, 'message')?.includes(text),
      ),
    );
  return {
    belay,
    team,
    pods,
    problem,
    async upgradeByManual(): Promise<void> {
      for (const command of clusterCommands('docs/tasks/kubernetes.md', 'Upgrade'))
        await shell.check(command);
    },
    async runRemedy(name: string, code: string): Promise<void> {
      await shell.run(textAt(listAt(await problem(name, code), 'remedies')[0], 'command') ?? 'false');
    },
    async untilImage(name: string, wanted: string): Promise<void> {
      const hasImage = async () =>
        (await pods(name)).every(({ spec }) => textAt(listAt(spec, 'containers')[0], 'image') === wanted);
      await until(`the pods of ${name} to get ${wanted}`, hasImage, 600_000);
      await team.phase(`mdb/${name}`, 'Running');
    },
  };
}

async function startWriter(team: Installation, name: string) {
  const client = await team.connect(await team.addUser(name));
  const writer = await MajorityWriter.start(client, 200);
  onTestFinished(() => writer.close());
  return { client, writer };
}

test.runIf(ownCluster())(
  'an upgrade keeps the data, secrets and addresses, and replaces the pods that can go without an interruption',
  LIMIT,
  async () => {
    const { belay, team, pods, problem, upgradeByManual, runRemedy, untilImage } =
      await install(PREVIOUS_RELEASE);
    const image = setting('BELAY_TEST_IMAGE');
    // The window never opens during the test.
    const hour = (new Date().getUTCHours() + 12) % 24;
    await team.apply(
      mongodb('orders', { maintenance: { windows: [{ cron: `0 ${hour} * * *`, duration: '1h' }] } }),
      {
        ...mongodb('single', { type: 'Standalone' }),
        metadata: { name: 'single', annotations: { 'mongodb.com/v1.architecture': 'static' } },
      },
    );
    await team.phase('mdb/orders', 'Running');
    await team.phase('mdb/single', 'Running');
    const { client, writer } = await startWriter(team, 'orders');

    const print = (where: Installation, kinds: string, fields: string): Promise<string> =>
      where.kubectl(
        'get',
        ...kinds.split(' '),
        '-o',
        `jsonpath={range .items[*]}{.metadata.name} {.metadata.uid} ${fields}{"\\n"}{end}`,
      );
    const connection = 'orders-orders-app-admin';
    const secrets = (await team.list('secrets'))
      .map(({ metadata }) => metadata.name)
      .filter((name) => name !== connection && !name.endsWith('-recovery-record'))
      .join(' ');
    const own =
      'secret/belay-master-key secret/belay-tls secret/belay-credentials cm/belay-ca cm/belay-project';
    const kept = () =>
      Promise.all([
        print(belay, own, '{.data}'),
        print(team, `secrets ${secrets}`, '{.data}'),
        print(team, 'cm/belay-ca cm/belay-project', '{.data}'),
        ...[belay, team].map((where) => print(where, 'services,pvc', '{.spec.clusterIP}')),
        team.processes('single'),
      ]);
    const [before, members] = [await kept(), await team.processes('orders')];
    const withoutTls = await team.secret(connection);

    await upgradeByManual();
    await until('the rollout to wait for its window', async () =>
      (await team.get('mdb/orders')).status?.message?.includes('the next maintenance window'),
    );
    await problem('single', 'AgentsOutdated', 'interrupts the database');
    expect(await team.processes('orders')).toEqual(members);

    const primary = await primaryPod(client);
    await team.patch('mdb/orders', { spec: { maintenance: null } });
    await untilImage('orders', image);
    const created = (pod: unknown): string => textAt(pod, 'metadata', 'creationTimestamp') ?? '';
    const last = (await pods('orders')).toSorted((a, b) => created(a).localeCompare(created(b))).at(-1);
    expect(last?.metadata.name).toBe(primary);
    expect(await kept()).toEqual(before);
    expect(await team.secret(connection)).toEqual({
      ...JSON.parse(JSON.stringify(withoutTls).replaceAll('tls=false', 'tls=true')),
      'ca.crt': expect.stringContaining('BEGIN CERTIFICATE'),
    });
    await team.connect(connection);
    await writer.proceeds();
    expect((await writer.stop()).lost).toBe(0);

    await runRemedy('single', 'AgentsOutdated');
    await untilImage('single', image);

    const replaced = [await team.processes('orders'), await team.processes('single')];
    await belay.upgrade({ operator: { extraArgs: ['--image=localhost/missing:1'] } });
    for (const name of ['orders', 'single']) await problem(name, 'AgentsOutdated', 'cannot be checked');
    await helm(['rollback', 'belay', '-n', belay.namespace, '--wait']);
    await until('the problem to end', async () =>
      (await team.list('mdb')).every(({ status }) => !JSON.stringify(status).includes('AgentsOutdated')),
    );
    expect([await team.processes('orders'), await team.processes('single')]).toEqual(replaced);
  },
);

test.runIf(ownCluster())(
  `a volume of ${FIRST_CHART} reaches this release through ${PREVIOUS_RELEASE}, and pods of 0.7.0 stop the upgrade`,
  LIMIT,
  async () => {
    const { belay, team, problem, upgradeByManual, runRemedy, untilImage } = await install(FIRST_CHART);
    const earlier = await loadRelease(ownCluster()!, '0.7.0');
    const previous = await loadRelease(ownCluster()!, PREVIOUS_RELEASE);
    const upgradeTo = async (chart: string, ...flags: readonly string[]): Promise<void> => {
      await applyCrds(chart);
      await helm(['upgrade', 'belay', chart, '-n', belay.namespace, '--reset-then-reuse-values', ...flags]);
    };
    await team.apply(mongodb('orders', { members: 1 }));
    await team.phase('mdb/orders', 'Running');
    const { writer } = await startWriter(team, 'orders');
    await upgradeTo(earlier.chart, `--set=image=${earlier.image},database.image=${earlier.image}`, '--wait');
    await untilImage('orders', earlier.image);
    const before = await team.processes('orders');

    await upgradeTo(CHART, `--set=image=${setting('BELAY_TEST_IMAGE')}`);
    await until('the refusal to show in the status', async () =>
      /does not start.*helm rollback/s.test(String((await team.get('mdb/orders')).status?.['warnings'])),
    );
    await helm(['rollback', 'belay', '-n', belay.namespace, '--wait']);
    expect(await team.processes('orders')).toEqual(before);

    await upgradeTo(previous.chart, `--set=image=${previous.image},database.image=`, '--wait');
    await problem('orders', 'AgentsOutdated', 'interrupts the database');
    await runRemedy('orders', 'AgentsOutdated');
    await untilImage('orders', previous.image);

    await upgradeByManual();
    await untilImage('orders', setting('BELAY_TEST_IMAGE'));
    await writer.proceeds();
    expect((await writer.stop()).lost).toBe(0);
  },
);
