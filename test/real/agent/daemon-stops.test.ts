import * as fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { podHostName } from '../../../src/channel/dedicatedHosts.ts';
import { validate } from '../../../src/model/index.ts';
import { createProject, newAgentKey } from '../../../src/server/features/projects/projects.ts';
import { type RunningServer, startServer } from '../../../src/server/start.ts';
import { documentOf } from '../../support/backups.ts';
import { IMAGE } from '../../support/container.ts';
import {
  AGENT,
  API,
  apply,
  connect,
  DATA,
  type Daemon,
  database,
  EXECUTABLE,
  eventually,
  idle,
  isMember,
  MOMENTS,
  NODE,
  prepareMachine,
  processes,
  SLOW,
  SPEC,
  STORAGE,
  start,
  startUnderWriter,
  stop,
  stopDuring,
  TMP,
  unarchived,
} from '../../support/daemonStops.ts';
import type { Fields } from '../../support/database.ts';
import { silentLog } from '../../support/engine/bench.ts';
import { CONTROL, isolated } from '../../support/namespaces.ts';
import { kill } from '../../support/stack.ts';

isolated('the agents', import.meta.filename, () => {
  beforeAll(prepareMachine);
  let server: RunningServer;
  let project: string;
  const pod = (): Daemon => ({
    isContainer: true,
    command: [
      EXECUTABLE,
      'pod-agent',
      '--data',
      AGENT,
      '--key-file',
      '/run/key',
      '--health-file',
      `${TMP}/health`,
    ],
    env: { BASE_URL: API, GROUP_ID: project, BELAY_HOSTNAME: CONTROL },
  });
  beforeAll(async () => {
    const [listen, agentListen] = [
      { host: '127.0.0.1', port: 7717 },
      { host: '127.0.0.1', port: 7718 },
    ];
    server = await startServer({
      dataDir: `${DATA}/server`,
      listen,
      agentListen,
      tls: false,
      version: 'test',
      log: silentLog,
    });
    const [{ store }, { key, stored }] = [server.controlPlane, newAgentKey('test', 0)];
    fs.writeFileSync('/run/key', key);
    project = (
      await createProject(store, {
        name: 'shop',
        orgId: 'a'.repeat(24),
        namespace: 'default',
        tags: [],
        agentKeys: [stored],
      })
    ).id;
    for (const document of STORAGE) await apply(document);
    const groups = [{ replicaSet: 'shop', processes: [{ hostname: CONTROL, port: 27_017 }] }];
    const { object } = validate(
      documentOf('MongoDB', 'shop', { ...SPEC, platform: 'kubernetes', kubernetes: { project, groups } }),
    );
    await store.create({
      kind: 'MongoDB',
      namespace: 'default',
      name: 'shop',
      spec: (object as Fields)['spec'],
    });
    const child = start(pod());
    await idle();
    await stop(pod(), child, ['SIGTERM']);
  });
  afterAll(() => server?.close());

  test('a pod', SLOW, () => stopDuring(pod(), ['snapshot', 'SIGTERM'], ['proof', 'SIGKILL']));

  test('a compact that the server cannot interrupt does not prevent the last upload', SLOW, async () => {
    const { child, writer } = await startUnderWriter(pod());
    const admin = (await connect('clusterAdmin')).db('admin');
    await admin.command({
      setParameter: 1,
      wiredTigerEngineRuntimeConfig: 'timing_stress_for_test=[checkpoint_slow]',
    });
    await MOMENTS.compaction();
    await writer.proceeds();
    await stop(pod(), child, ['SIGTERM']);
    expect(await unarchived(writer)).toEqual([]);
  });

  function zerops(): Daemon {
    const script = `${IMAGE.belay}/src/cli/features/daemons/containerAgent.ts`;
    const idIn = (directory: string) => String(fs.readdirSync(`${AGENT}/${directory}`));
    const env = {
      ...{ BELAY_DATA_DIR: AGENT, BELAY_SERVICE_ID: idIn('services'), BELAY_VOLUME_ID: idIn('volumes') },
      ...{
        BELAY_HOST: podHostName(project, CONTROL),
        BELAY_ADDRESS: CONTROL,
        BELAY_READY_FILE: `${TMP}/ready`,
      },
      ...{ BELAY_AGENT_URLS: server.agentUrls.join(' '), BELAY_CA_FINGERPRINT: server.caFingerprint },
    };
    return { isContainer: true, command: [NODE, script], env };
  }

  test('on Zerops, the stop waits for a member whose monitoring connection is down', SLOW, async () => {
    const { child, writer } = await startUnderWriter(zerops());
    await eventually(async () => expect(await unarchived(writer)).not.toEqual([]), 100);
    const pid = Number.parseInt(processes().find(isMember)!, 10);
    kill(pid, 'SIGSTOP');
    await eventually(async () => expect(await database()).not.toHaveProperty('status.phase', 'Ready'));
    await Promise.all([stop(zerops(), child, ['SIGTERM']), sleep(6_000).then(() => kill(pid, 'SIGCONT'))]);
    expect(await unarchived(writer)).toEqual([]);
  });

  test('a host', SLOW, () => {
    const flags = ['--data', AGENT, '--name', podHostName(project, CONTROL), '--address', CONTROL];
    return stopDuring(
      { isService: true, command: [EXECUTABLE, 'agent', ...flags] },
      ['compaction', 'SIGTERM'],
      ['proof', 'SIGTERM'],
      ['snapshot', 'SIGKILL'],
    );
  });
});
