// @module-tag exclusive
// @module-tag upgrade
/** `helm upgrade` from the chart and image of a release, with the manual's commands. */
import { randomBytes } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { loadRelease } from '../support/kubernetes/image.ts';
import { CHART, Installation, mongodb, SMALL } from '../support/kubernetes/installation.ts';
import { helm, kubectl, until } from '../support/kubernetes/kubectl.ts';
import { clusterCommands, Shell } from '../support/kubernetes/manual.ts';
import type { Release } from '../support/release.ts';

const FROM = (process.env['BELAY_TEST_RELEASE'] ?? '0.6.0,0.5.0,0.4.0,0.3.0,0.2.0').split(',') as Release[];

test.runIf(ownCluster()).each(FROM)(
  'an upgrade from %s keeps the data, secrets and addresses, and restarts no member',
  { timeout: 1_200_000 },
  async (release) => {
    const ignoresStatic = release.startsWith('0.2.0');
    const { image, chart } = await loadRelease(ownCluster()!, release);
    const id = randomBytes(2).toString('hex');
    const [belay, team] = [new Installation(`upgrade-${id}`), new Installation(`team-${id}`)];
    const shell = new Shell(belay.namespace);
    const applyCrds = (from: string) =>
      kubectl(['apply', '--server-side', '--force-conflicts', '-f', `${from}/crds`]);
    onTestFinished(async () => {
      shell.remove();
      await applyCrds(CHART);
      await belay.remove();
      await team.remove();
    });
    for (const { namespace } of [belay, team]) {
      await kubectl(['create', 'namespace', namespace]);
      await kubectl(['label', 'namespace', namespace, 'pod-security.kubernetes.io/enforce=restricted']);
    }
    await applyCrds(chart);
    const values = {
      ...SMALL,
      image,
      watchNamespaces: [team.namespace],
      projectNamespaces: [team.namespace],
    };
    await helm(
      ['install', 'belay', chart, '-n', belay.namespace, '--skip-crds', '--values=-', '--wait'],
      JSON.stringify(values),
    );
    await team.apply(
      mongodb('orders', { podSpec: { memory: '2Gi' } }),
      // 0.2.0 ignores the annotation, and substitutes the version.
      {
        ...mongodb('single', { type: 'Standalone', ...(ignoresStatic && { version: '8.0.5' }) }),
        metadata: { name: 'single', annotations: { 'mongodb.com/v1.architecture': 'static' } },
      },
    );
    await team.phase('mdb/orders', 'Running');
    await team.phase('mdb/single', 'Running');
    const connection = await team.addUser('orders');
    const writer = await MajorityWriter.start(await team.connect(connection), 200);
    onTestFinished(() => writer.close());

    const print = (where: Installation, kinds: string, fields: string): Promise<string> =>
      where.kubectl(
        'get',
        ...kinds.split(' '),
        '-o',
        `jsonpath={range .items[*]}{.metadata.name} {.metadata.uid} ${fields}{"\\n"}{end}`,
      );
    const secrets = (await team.list('secrets'))
      .map(({ metadata }) => metadata.name)
      .filter((name) => !name.endsWith('-recovery-record'))
      .join(' ');
    const kept = () =>
      Promise.all([
        print(
          belay,
          'secret/belay-master-key secret/belay-tls secret/belay-credentials cm/belay-ca cm/belay-project',
          '{.data}',
        ),
        print(team, `secrets ${secrets}`, '{.data}'),
        print(team, 'cm/belay-ca cm/belay-project', '{.data}'),
        ...[belay, team].map((where) => print(where, 'services,pvc', '{.spec.clusterIP}')),
        print(team, 'statefulsets', '{.spec.template} {.status.updateRevision}'),
        team.processes('orders'),
        team.processes('single'),
      ]);
    const before = await kept();

    for (const command of clusterCommands('docs/tasks/kubernetes.md', 'Upgrade')) await shell.check(command);
    // 0.2.0 does not write the field.
    for (const name of ['orders', 'single']) {
      await team.kubectl(
        'wait',
        `mdb/${name}`,
        `--for=jsonpath={.status.architecture.mode}=${name === 'single' && !ignoresStatic ? 'static' : 'non-static'}`,
        '--timeout=5m',
      );
      await team.kubectl('wait', `secret/${name}-recovery-record`, '--for=create', '--timeout=5m');
    }
    await team.addUser('single');
    await team.phase('mdb/orders', 'Running');
    expect(await kept()).toEqual(before);
    const warnings = String((await team.phase('mdb/single', 'Running')).status?.['warnings']);
    expect(/static is not in effect.*the members run MongoDB 8\.0\./.test(warnings), warnings).toBe(
      ignoresStatic,
    );
    expect(warnings.includes('defaults of Belay 0.2.0')).toBe(release === '0.2.0');
    // The second upgrade leaves out the API key's copy, which the first one marked to be kept.
    await belay.upgrade();
    await belay.cli('wait', 'mongodb', 'orders', '-n', team.namespace, '--for', 'Ready', '--timeout', '5m');
    expect(await kept()).toEqual(before);

    await until('an eviction', async () => (await team.evict('orders-2')) === null);
    await writer.proceeds();
    expect((await writer.stop()).lost).toBe(0);
  },
);
