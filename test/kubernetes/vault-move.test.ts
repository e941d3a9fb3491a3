// @module-tag security
/** An installation moves to Vault before its secrets are there, and moves back. */
import { randomBytes } from 'node:crypto';
import { expect, onTestFinished, test } from 'vitest';
import { MajorityWriter } from '../../src/selftest/writer.ts';
import { ownCluster } from '../support/kubernetes/cluster.ts';
import { Installation, mongodb, SMALL } from '../support/kubernetes/installation.ts';
import { kubectl, until } from '../support/kubernetes/kubectl.ts';
import { startVault } from '../support/kubernetes/vault.ts';

test.runIf(ownCluster())(
  'B2.13 a move to Vault and the way back do not restart a single member',
  { timeout: 1_200_000 },
  async () => {
    const id = randomBytes(2).toString('hex');
    const [belay, team] = [new Installation(`vault-${id}`), new Installation(`team-${id}`)];
    onTestFinished(async () => {
      await belay.remove();
      await team.remove();
    });
    for (const { namespace } of [belay, team]) await kubectl(['create', 'namespace', namespace]);
    const namespaces = [team.namespace];
    const [vault] = await Promise.all([
      startVault(belay.namespace).then((started) => {
        onTestFinished(() => started.close());
        return started;
      }),
      belay.upgrade(SMALL, { watchNamespaces: namespaces, projectNamespaces: namespaces }),
    ]);
    await team.apply(mongodb('orders', { members: 1 }));
    const { status } = await team.phase('mdb/orders', 'Running');
    const agentKey = `${status?.['projectId']}-group-secret`;
    const connection = await team.addUser('orders');
    const writer = await MajorityWriter.start(await team.connect(connection), 200);
    onTestFinished(() => writer.close());
    const state = async () => [
      await team.processes('orders'),
      (await team.get('statefulset/orders')).spec,
      await team.secret(connection),
    ];
    const [before, key] = [await state(), await team.secret(agentKey)];
    const says = (resource: string, text: string) =>
      until(`${resource} to say ${text}`, async () =>
        (await team.get(resource)).status?.message?.includes(text),
      );

    /** The new operator shows that it has taken over by writing the connection Secret again. */
    const expectUnchanged = async (): Promise<void> => {
      await until('the previous operator to end', async () => {
        const pods = await belay.kubectl(
          'get',
          'pods',
          '-l',
          'app.kubernetes.io/component=operator',
          '-o',
          'name',
        );
        return pods.trim().split('\n').length === 1;
      });
      await team.kubectl('delete', `secret/${connection}`);
      await team.kubectl('wait', `secret/${connection}`, '--for=create', '--timeout=5m');
      await team.phase('mdb/orders', 'Running');
      expect(await state()).toEqual(before);
    };

    // Nothing has been copied yet, and the Secrets do not stand in.
    await vault.addRole();
    await belay.kubectl('create', 'secret', 'generic', 'vault-tls', `--from-literal=ca.crt=${vault.ca}`);
    const vaultSecretBackend = { enabled: true, address: vault.address, tlsSecretRef: 'vault-tls' };
    await belay.upgrade({ operator: { vaultSecretBackend } });
    const apiKey = `operator/${team.namespace}/belay-credentials`;
    const password = `database/${team.namespace}/orders-app-password`;
    await says('mdb/orders', `secret/mongodbenterprise/${apiKey} does not exist`);
    await says('mdbu/orders-app', `secret/mongodbenterprise/${password} does not exist`);
    await vault.put(apiKey, await team.secret('belay-credentials'));
    await vault.put(password, await team.secret('orders-app-password'));
    await team.kubectl('delete', 'secret/belay-credentials');
    await team.phase('mdbu/orders-app', 'Updated');
    await expectUnchanged();
    expect(await vault.get(`database/${team.namespace}/${agentKey}`)).toEqual(key);
    await team.patch(`secret/${agentKey}`, { stringData: { agentApiKey: 'edited' } });
    await until(
      'the copy to follow Vault',
      async () => (await team.secret(agentKey))['agentApiKey'] !== 'edited',
    );
    expect(await team.kubectl('get', 'secrets', '-o', 'name')).not.toContain('belay-credentials');

    await vault.stop();
    await belay.upgrade({ operator: { vaultSecretBackend: { enabled: false } } });
    await expectUnchanged();
    expect(await team.secret(agentKey)).toEqual(key);
    expect(await writer.stop()).toMatchObject({ lost: 0, errors: 0 });
  },
);
