// @module-tag upgrade
/** The agents on the fake Zerops go from 0.6.0 to this release, as the manual says. */
import { cpSync, mkdirSync, symlinkSync } from 'node:fs';
import { basename, join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import pkg from '../../../package.json' with { type: 'json' };
import { Database } from '../../support/database.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { CONTROL, isolated } from '../../support/namespaces.ts';
import { installRelease, PREVIOUS_RELEASE, type Release } from '../../support/release.ts';
import { BELAY, ROOT, Stack, terminate } from '../../support/stack.ts';
import { useFakeZerops } from '../../support/zerops/site.ts';

// The isolated run cannot download.
beforeAll(() =>
  Promise.all([installRelease('0.6.0'), installRelease('0.7.0'), installRelease('0.8.0')]).then(() => {}),
);

/** A release bundles its agent with a development dependency, which this copy of it finds in the checkout. */
async function withBundler(release: Release, directory: string): Promise<string> {
  const [source, parent] = [join(await installRelease(release), '../..'), join(directory, release)];
  mkdirSync(parent);
  symlinkSync(join(ROOT, 'node_modules'), join(parent, 'node_modules'));
  cpSync(source, join(parent, 'belay'), {
    recursive: true,
    filter: (file) => basename(file) !== 'node_modules',
  });
  symlinkSync(join(source, 'node_modules'), join(parent, 'belay/node_modules'));
  return join(parent, 'belay/bin/belay');
}

isolated('upgrading the agents on Zerops', import.meta.filename, () => {
  const site = useFakeZerops();

  test('keeps the majority, the data and the addresses', { timeout: 1_500_000 }, async () => {
    const { fake, directory } = site;
    const server = {
      args: [...fake.flags, '--agent-listen', '192.0.2.1:7718', '--public-url', `https://${CONTROL}:7718`],
    };
    const stack = await Stack.start({
      agents: [],
      server,
      executable: await withBundler('0.6.0', directory),
    });
    onTestFinished(() => stack.stop());
    stack.patience = 600_000;
    const upgradeTo = async (executable: string): Promise<void> => {
      await terminate(stack.server.process);
      stack.executable = executable;
      stack.server = await stack.startServer('server', server);
    };
    const versions = async (): Promise<string> => {
      const { items } = await stack.server.api.request<{ items: { status?: { agentVersion?: string } }[] }>(
        'GET',
        '/api/v1/hosts',
      );
      return items.map(({ status }) => status?.agentVersion).join();
    };
    const orders = await Database.create(stack, 'orders', {
      platform: 'zerops',
      version: MONGODB,
      type: 'ReplicaSet',
      members: 3,
    });
    const { connectionString } = await orders.status();
    const untilAgents = async (version: string): Promise<void> => {
      await stack.until(
        async () => (await versions()) === Array(3).fill(version).join(),
        `agents of ${version}`,
      );
      expect(await orders.ready()).toMatchObject({ connectionString });
    };

    await upgradeTo(await withBundler('0.7.0', directory));
    await untilAgents('0.6.0');
    await orders.underWrites(async () => {
      const script = [
        join(ROOT, 'packaging/zerops/delete-runtime.sh'),
        fake.url,
        fake.id,
        fake.tokenFile,
        '{host}',
      ];
      await stack.run(
        'maintenance',
        'run',
        '--step-down',
        '--nodes',
        'orders-0,orders-1,orders-2',
        '--',
        'sh',
        ...script,
      );
      await untilAgents('0.7.0');
    });

    const services = [...fake.services.keys()];
    await orders.underWrites(async () => {
      await upgradeTo(await withBundler(PREVIOUS_RELEASE, directory));
      await untilAgents(PREVIOUS_RELEASE);
      await upgradeTo(BELAY);
      await untilAgents(pkg.version);
    });
    expect([...fake.services.keys()]).toEqual(services);
  });
});
