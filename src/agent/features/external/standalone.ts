/** Inspects a standalone server, and finds its process and files on this machine. Every command only reads. */

import { lookup } from 'node:dns/promises';
import { existsSync, realpathSync, statSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { isAbsolute, join, sep } from 'node:path';
import type { Db, Document } from 'mongodb';
import { recordedValue } from '../../../backup/settings/options.ts';
import { splitHostPort } from '../../../base/address.ts';
import { attempt } from '../../../base/attempt.ts';
import { flattenConfig } from '../../../model/mongodb/managedKeys.ts';
import type { LocalServer, StandaloneFacts } from '../../../protocol/standalone.ts';
import { readKernelFile } from '../../../system/procfs.ts';
import { managerOf } from './serviceManager.ts';

const DEFAULT_DATA_PATH = '/data/db';

const isLoopback = (address: string): boolean => /^(localhost$|127\.|::1$|\/)/.test(address);

export const isMongod = (pid: number): boolean =>
  readKernelFile(`/proc/${pid}/comm`)?.startsWith('mongod') === true;

/** Null unless the login has the role root. A member on the server's files has every right, so no lesser user may hand them over. */
export async function readStandalone(
  admin: Db,
  host: string,
  ownPaths: readonly string[],
): Promise<StandaloneFacts | null> {
  const { authInfo } = await admin.command({ connectionStatus: 1 });
  if (!authInfo.authenticatedUserRoles.some(({ role, db }: Document) => role === 'root' && db === 'admin'))
    return null;
  const [{ parsed }, status, { topologyVersion }, parameters, setConfig] = await Promise.all([
    admin.command({ getCmdLineOpts: 1 }),
    admin.command({ serverStatus: 1 }),
    admin.command({ hello: 1 }),
    admin.command({ getParameter: 1, featureCompatibilityVersion: 1, authenticationMechanisms: 1 }),
    admin.client.db('local').collection('system.replset').findOne(),
  ]);
  const options = new Map(flattenConfig(parsed));
  const bound = String(options.get('net.bindIp') ?? 'localhost').split(',');
  const dataPath = String(options.get('storage.dbPath') ?? DEFAULT_DATA_PATH);
  const local = (await isThisMachine(host)) && (await locate(Number(status['pid']), dataPath, ownPaths));
  return {
    processId: String(topologyVersion.processId),
    version: status['version'],
    featureCompatibilityVersion: parameters['featureCompatibilityVersion'].version,
    changesFcv: parameters['featureCompatibilityVersion'].targetVersion !== undefined,
    options: Object.fromEntries([...options].map(([name, value]) => [name, recordedValue(name, value)])),
    cacheBytes: Number(status['wiredTiger']?.cache['maximum bytes configured'] ?? 0),
    mechanisms: parameters['authenticationMechanisms'],
    requiresLogin:
      (options.get('security.authorization') === 'enabled' || options.has('security.keyFile')) &&
      options.get('security.transitionToAuth') !== true,
    listensBeyondLoopback:
      options.get('net.bindIpAll') === true || !bound.every((address) => isLoopback(address.trim())),
    wasMember: setConfig !== null,
    ...(local && { local }),
  };
}

async function isThisMachine(host: string): Promise<boolean> {
  const own = Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address));
  const found = await lookup(splitHostPort(host).address, { all: true });
  return found.every(({ address }) => isLoopback(address) || own.includes(address));
}

/** The process id and the path of a server in a container mean something else here, or nothing. */
async function locate(pid: number, given: string, ownPaths: readonly string[]): Promise<LocalServer | null> {
  const isInContainer = /^NSpid:\s+\d+\s+\d/m.test(readKernelFile(`/proc/${pid}/status`) ?? '');
  if (!isMongod(pid) || isInContainer) return null;
  const path = isAbsolute(given) ? given : join(`/proc/${pid}/cwd`, given);
  const dataPath = attempt(() => realpathSync.native(path), null);
  if (dataPath === null) return null;
  const isOwn = (own: string): boolean =>
    existsSync(own) && (dataPath + sep).startsWith(realpathSync(own) + sep);
  if (ownPaths.some(isOwn)) return null;
  const [server, agent = server] = [statSync(`/proc/${pid}`).uid, process.getuid?.()];
  const manager = await managerOf(pid);
  return {
    pid,
    dataPath,
    ...(manager && { manager }),
    ...(server !== agent && { users: { server, agent } }),
  };
}
