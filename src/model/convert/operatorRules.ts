import { isDnsName, isIpLiteral } from '../schema/network.ts';
import type { Conversion } from './conversion.ts';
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
export function checkOperatorRules(spec: Spec, conversion: Conversion): void {
  checkTopology(spec, conversion);
  checkAuthentication(spec, conversion);
  checkHorizons(spec, conversion);
  if (spec.security?.roles?.length && spec.security.roleRefs?.length)
    conversion.problem('security', 'At most one of roles or roleRefs can be non-empty');
}

function checkTopology(spec: Spec, conversion: Conversion): void {
  const { type, featureCompatibilityVersion: fcv } = spec;
  if (spec.opsManager !== undefined && spec.cloudManager !== undefined)
    conversion.problem('cloudManager', 'either spec.cloudManager or spec.opsManager can be set');
  if (type === 'ReplicaSet' && (spec.members ?? 0) === 0)
    conversion.problem('members', "'spec.members' must be specified if type of MongoDB is ReplicaSet");
  if (type === 'ShardedCluster') checkSharded(spec, conversion);
  const sharded = (['mongos', 'configSrv', 'shard'] as const).find((key) => spec[key] !== undefined);
  if (sharded !== undefined && (type === 'ReplicaSet' || type === 'Standalone')) {
    const text = `'spec.mongos', 'spec.configSrv', 'spec.shard' cannot be specified if type of MongoDB is ${type}`;
    conversion.problem(sharded, text);
  }
  if (fcv !== undefined && !isFcv(fcv)) {
    const text = `invalid feature compatibility version "${fcv}", possible values are: 'AlwaysMatchVersion' or 'major.minor'`;
    conversion.problem('featureCompatibilityVersion', text);
  }
}

function checkSharded(spec: Spec, conversion: Conversion): void {
  if (spec.additionalMongodConfig !== undefined) {
    const message = "'spec.additionalMongodConfig' cannot be specified if type of MongoDB is ShardedCluster";
    conversion.problem('additionalMongodConfig', message);
  }
  if (spec.shardCount === undefined) conversion.problem('shardCount', 'shardCount must be specified');
  const names = ['mongodsPerShardCount', 'mongosCount', 'configServerCount'] as const;
  for (const name of ['shardCount', ...names] as const)
    if (spec[name] === 0) conversion.problem(name, `${name} must be at least 1`);
  const missing = names.filter((name) => spec[name] === undefined);
  if (missing[0] !== undefined) {
    const message = `The following fields must be specified in single cluster topology: ${missing.join(', ')}`;
    conversion.problem(missing[0], message);
  }
}

function checkAuthentication(spec: Spec, conversion: Conversion): void {
  const refuse = (field: string, message: string): void =>
    conversion.problem(`security.authentication.${field}`, message);
  const authentication = spec.security?.authentication ?? {};
  const modes: readonly string[] = authentication.modes ?? [];
  const agentMode = authentication.agents?.mode;
  if (modes.includes('X509') && !usesTls(spec))
    refuse('modes', 'Cannot have a non-tls deployment when x509 authentication is enabled');
  if (authentication.enabled === true && modes.length === 0)
    refuse('modes', 'Cannot enable authentication without modes specified');
  if (agentMode !== undefined && agentMode !== '' && modes.length > 0 && !modes.includes(agentMode))
    refuse(
      'agents.mode',
      'Cannot configure an Agent authentication mechanism that is not specified in authentication modes',
    );
  // The misspelling is part of the documented text.
  if (modes.includes('SCRAM-SHA-1') && agentMode !== undefined && agentMode !== 'MONGODB-CR')
    refuse('agents.mode', 'Cannot configure SCRAM-SHA-1 without using MONGODB-CR in te Agent Mode');
  if (modes.length > 1 && agentMode === undefined)
    refuse(
      'agents.mode',
      'spec.security.authentication.agents.mode must be specified if more than one entry is present in spec.security.authentication.modes',
    );
  for (const [index, mode] of modes.entries()) {
    if (mode !== 'LDAP' && mode !== 'OIDC') continue;
    const enterprise = /-ent$/.test(spec.version ?? '');
    const message = enterprise
      ? `${mode} is not supported by Belay; accepted: SCRAM, SCRAM-SHA-256, SCRAM-SHA-1, X509`
      : `Cannot enable ${mode} authentication with MongoDB Community Builds`;
    refuse(`modes[${index}]`, message);
  }
}

function checkHorizons(spec: Spec, conversion: Conversion): void {
  const path = 'connectivity.replicaSetHorizons';
  const horizons = spec.connectivity?.replicaSetHorizons ?? [];
  if (horizons.length === 0) return;
  if (!usesTls(spec)) conversion.problem(path, 'TLS must be enabled in order to use replica set horizons');
  if (horizons.length !== spec.members)
    conversion.problem(path, 'Number of horizons must be equal to number of members in replica set');
  const seen = new Set<string>();
  for (const [index, horizon] of horizons.entries()) {
    for (const [name, address] of Object.entries(horizon)) {
      const host = address.replace(/:\d+$/, '');
      const where = `${path}[${index}].${name}`;
      if (!isDnsName(host.toLowerCase()) || isIpLiteral(host))
        conversion.problem(where, 'Horizons must have valid domain names');
      if (seen.has(address)) conversion.problem(where, 'duplicates the address of another member');
      seen.add(address);
    }
  }
}
