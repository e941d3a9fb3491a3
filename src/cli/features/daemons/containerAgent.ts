/** The main process of a runtime that a platform has created for one member. The deployment sets its variables. */

import { writeFileSync } from 'node:fs';
import { runAgent } from '../../../agent/agent.ts';
import { takeOverVolume } from '../../../agent/core/host/container.ts';
import { asBelayError, usage } from '../../../base/error.ts';
import { Secret } from '../../../base/secret.ts';
import { backupInstallers } from '../../../install/backupTools.ts';
import { mongodbInstaller } from '../../../install/mongodb.ts';
import { makeLog } from '../../../security/log.ts';
import { startedBefore, surviveFullDisk, untilContainerStops } from './lifetime.ts';

const log = makeLog({ level: 'info' });

function variable(name: string): string {
  const value = process.env[name];
  if (value) return value;
  throw usage(`${name} is not set`);
}

try {
  const token = process.env['BELAY_JOIN_TOKEN'];
  delete process.env['BELAY_JOIN_TOKEN'];
  const dataDir = variable('BELAY_DATA_DIR');
  const container = { serviceId: variable('BELAY_SERVICE_ID'), volumeId: variable('BELAY_VOLUME_ID') };
  takeOverVolume(dataDir, container.serviceId);
  const stopped = untilContainerStops();
  const starting = surviveFullDisk(log, () =>
    runAgent({
      dataDir,
      container,
      name: variable('BELAY_HOST'),
      address: variable('BELAY_ADDRESS'),
      urls: variable('BELAY_AGENT_URLS').split(' '),
      caFingerprint: variable('BELAY_CA_FINGERPRINT'),
      joinToken: token ? new Secret(token) : null,
      installer: mongodbInstaller({}, process.env, dataDir),
      backupInstallers: backupInstallers({}, process.env, dataDir),
      log,
    }),
  );
  const agent = await startedBefore(stopped, starting);
  writeFileSync(variable('BELAY_READY_FILE'), String(process.pid));
  await stopped;
  await agent.close('container');
  process.exit(0);
} catch (failure) {
  const { code, message } = asBelayError(failure);
  log.error(message, { code });
  process.exit(1);
}
