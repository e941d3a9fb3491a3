/** The volume, files and credentials that a member's process starts with. */

import { X509Certificate } from 'node:crypto';
import { realpathSync } from 'node:fs';
import { BelayError } from '../../base/error.ts';
import type { MemberFacts } from '../../protocol/facts.ts';
import type { MemberGoalConfig } from '../../protocol/goalConfig.ts';
import { derivedWriteIfChanged, isEmpty, makeFolder, PRIVATE } from '../../system/files.ts';
import { containerMemory, withContainerCache } from '../core/config/containerMemory.ts';
import { renderConfig } from '../core/config/render.ts';
import { keysOf, outgoingCertificate } from '../core/database/mongo.ts';
import { printOf } from '../core/database/served.ts';
import type { Inventory, ServiceRecord } from '../core/host/inventory.ts';
import type { ServicePaths } from '../core/layout.ts';
import { quiesceMillis } from '../core/process/quiesce.ts';

/**
 * S6: the marker in the volume decides whose data it is, not the path. And a voter whose data is gone would come back empty
 * under its own name, forget what it has acknowledged, and could elect somebody who never had it.
 */
export function volumeProblem(inventory: Inventory, { volumeId, owner }: ServiceRecord): BelayError | null {
  const volume = inventory.volume(volumeId);
  if (volume === null)
    return new BelayError('VolumeNotFound', `volume ${volumeId} is missing or has no readable owner marker`);
  const { clusterUid, member } = volume.owner;
  if (clusterUid !== owner.clusterUid || member !== owner.member)
    return new BelayError('ForeignData', `the data directory belongs to ${member} of another database`);
  const held = volume.replicaSetId !== null || volume.newestRun !== undefined || volume.inUse?.existing;
  return held && isEmpty(inventory.dataPath(volumeId))
    ? new BelayError('VolumeNotFound', `the data directory of volume ${volumeId} is missing or empty`)
    : null;
}

/** All of it comes from the config, which is safe on disk: after a power cut it is written again before a start. */
export function writeFiles(
  paths: ServicePaths,
  inventory: Inventory,
  config: MemberGoalConfig,
  record: ServiceRecord,
  executable: string,
): void {
  const dataPath = inventory.dataPath(record.volumeId);
  makeFolder(dataPath);
  makeFolder(`${paths.folder}/tls`, 0o700, 'nothing');
  writeCertificates(paths, config);
  derivedWriteIfChanged(paths.keyFile, config.keyFile.reveal(), PRIVATE);
  const inputs = withContainerCache(config, containerMemory());
  derivedWriteIfChanged(
    paths.config,
    renderConfig(inputs, paths, dataPath, quiesceMillis(), knowsExemptions(executable)),
  );
}

/** Every supported release has the option. The simulator refuses it, and only Linux has the agent's address. */
const knowsExemptions = (executable: string): boolean =>
  process.platform === 'linux' && !realpathSync(executable).includes('/simulator/bin/');

export function writeCertificates(paths: ServicePaths, config: MemberGoalConfig): void {
  const { caPem, certificatePem } = config;
  derivedWriteIfChanged(paths.ca, caPem);
  derivedWriteIfChanged(paths.certificate, certificatePem.reveal(), PRIVATE);
  derivedWriteIfChanged(paths.clusterCertificate, outgoingCertificate(config).reveal(), PRIVATE);
}

export function certificateOf(config: MemberGoalConfig): MemberFacts['certificate'] {
  try {
    const { validTo, fingerprint256 } = new X509Certificate(config.certificatePem.reveal());
    return { notAfter: Date.parse(validTo), fingerprint: printOf(fingerprint256) };
  } catch {
    return null;
  }
}

export function redactSecrets(config: MemberGoalConfig | null, message: string): string {
  if (!config) return message;
  const logins = [config.monitor, config.nextMonitor].flatMap((login) => login?.password.reveal() ?? []);
  const secrets = [config.keyFile.reveal().trim(), ...keysOf(config), ...logins];
  return secrets
    .filter((text) => text !== '')
    .reduce((text, hidden) => text.replaceAll(hidden, '***'), message);
}
