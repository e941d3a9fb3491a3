import type { Problem } from '../../base/error.ts';
import { isDnsName, isIpLiteral } from '../schema/network.ts';
import type { Spec } from './read.ts';

/** Whether TLS is enabled by a certificate prefix, the deprecated `tls.enabled`, or Belay's `tls.mode`. */
export function usesTls({ security = {} }: Spec): boolean {
  if ((security.tls?.mode ?? 'disabled') !== 'disabled') return true;
  return security.certsSecretPrefix !== undefined || security.tls?.enabled === true;
}

export const isFcv = (text: string): boolean => /^(\d+\.\d+|AlwaysMatchVersion)$/.test(text);

/**
 * The documented validation rules of mongodb.com/v1. Their messages are part of that interface: scripts match on them.
 */
export function operatorRules(spec: Spec): Problem[] {
  return [...topologyRules(spec), ...authenticationRules(spec), ...horizonRules(spec), ...roleRules(spec)];
}

function topologyRules(spec: Spec): Problem[] {
  const problems: Problem[] = [];
  const add = (path: string, message: string): void => void problems.push({ path, message });
  const { type, featureCompatibilityVersion: fcv } = spec;
  if (spec.opsManager !== undefined && spec.cloudManager !== undefined) {
    add('spec.cloudManager', 'either spec.cloudManager or spec.opsManager can be set');
  }
  if (type === 'ReplicaSet' && (spec.members ?? 0) === 0) {
    add('spec.members', "'spec.members' must be specified if type of MongoDB is ReplicaSet");
  }
  if (type === 'ShardedCluster') problems.push(...shardedRules(spec));
  const sharded = (['mongos', 'configSrv', 'shard'] as const).find((key) => spec[key] !== undefined);
  if (sharded !== undefined && (type === 'ReplicaSet' || type === 'Standalone')) {
    const text = `'spec.mongos', 'spec.configSrv', 'spec.shard' cannot be specified if type of MongoDB is ${type}`;
    add(`spec.${sharded}`, text);
  }
  if (fcv !== undefined && !isFcv(fcv)) {
    const text = `invalid feature compatibility version "${fcv}", possible values are: 'AlwaysMatchVersion' or 'major.minor'`;
    add('spec.featureCompatibilityVersion', text);
  }
  return problems;
}

function shardedRules(spec: Spec): Problem[] {
  const problems: Problem[] = [];
  if (spec.additionalMongodConfig !== undefined) {
    const message = "'spec.additionalMongodConfig' cannot be specified if type of MongoDB is ShardedCluster";
    problems.push({ path: 'spec.additionalMongodConfig', message });
  }
  const shards = spec.shardCount ?? null;
  if (shards === null || shards === 0) {
    const message = `shardCount must be ${shards === null ? 'specified' : 'at least 1'}`;
    problems.push({ path: 'spec.shardCount', message });
  }
  const names = ['mongodsPerShardCount', 'mongosCount', 'configServerCount'] as const;
  for (const name of names)
    if (spec[name] === 0) problems.push({ path: `spec.${name}`, message: `${name} must be at least 1` });
  const missing = names.filter((name) => spec[name] === undefined);
  if (missing.length > 0) {
    const message = `The following fields must be specified in single cluster topology: ${missing.join(', ')}`;
    problems.push({ path: `spec.${missing[0]}`, message });
  }
  return problems;
}

function authenticationRules(spec: Spec): Problem[] {
  const problems: Problem[] = [];
  const at = 'spec.security.authentication';
  const authentication = spec.security?.authentication ?? {};
  const modes: readonly string[] = authentication.modes ?? [];
  const agentMode = authentication.agents?.mode;
  if (modes.includes('X509') && !usesTls(spec)) {
    const message = 'Cannot have a non-tls deployment when x509 authentication is enabled';
    problems.push({ path: `${at}.modes`, message });
  }
  if (authentication.enabled === true && modes.length === 0) {
    problems.push({ path: `${at}.modes`, message: 'Cannot enable authentication without modes specified' });
  }
  if (agentMode !== undefined && agentMode !== '' && modes.length > 0 && !modes.includes(agentMode)) {
    const message =
      'Cannot configure an Agent authentication mechanism that is not specified in authentication modes';
    problems.push({ path: `${at}.agents.mode`, message });
  }
  if (modes.includes('SCRAM-SHA-1') && agentMode !== undefined && agentMode !== 'MONGODB-CR') {
    // The misspelling is part of the documented text.
    const message = 'Cannot configure SCRAM-SHA-1 without using MONGODB-CR in te Agent Mode';
    problems.push({ path: `${at}.agents.mode`, message });
  }
  if (modes.length > 1 && agentMode === undefined) {
    const message =
      'spec.security.authentication.agents.mode must be specified if more than one entry is present in spec.security.authentication.modes';
    problems.push({ path: `${at}.agents.mode`, message });
  }
  for (const [index, mode] of modes.entries()) {
    if (mode !== 'LDAP' && mode !== 'OIDC') continue;
    const enterprise = /-ent$/.test(spec.version ?? '');
    const message = enterprise
      ? `${mode} is not supported by Belay; accepted: SCRAM, SCRAM-SHA-256, SCRAM-SHA-1, X509`
      : `Cannot enable ${mode} authentication with MongoDB Community Builds`;
    problems.push({ path: `${at}.modes[${index}]`, message });
  }
  return problems;
}

function horizonRules(spec: Spec): Problem[] {
  const path = 'spec.connectivity.replicaSetHorizons';
  const horizons = spec.connectivity?.replicaSetHorizons ?? [];
  if (horizons.length === 0) return [];
  const problems: Problem[] = [];
  if (!usesTls(spec))
    problems.push({ path, message: 'TLS must be enabled in order to use replica set horizons' });
  if (horizons.length !== spec.members) {
    const message = 'Number of horizons must be equal to number of members in replica set';
    problems.push({ path, message });
  }
  const seen = new Set<string>();
  for (const [index, horizon] of horizons.entries()) {
    for (const [name, address] of Object.entries(horizon)) {
      const host = address.replace(/:\d+$/, '');
      const where = `${path}[${index}].${name}`;
      if (!isDnsName(host.toLowerCase()) || isIpLiteral(host)) {
        problems.push({ path: where, message: 'Horizons must have valid domain names' });
      }
      if (seen.has(address))
        problems.push({ path: where, message: 'duplicates the address of another member' });
      seen.add(address);
    }
  }
  return problems;
}

function roleRules({ security }: Spec): Problem[] {
  return security?.roles?.length && security.roleRefs?.length
    ? [{ path: 'spec.security', message: 'At most one of roles or roleRefs can be non-empty' }]
    : [];
}
