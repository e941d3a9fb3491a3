import { equalValues } from '../../base/equal.ts';
import { type AuthMode, defaultTlsMode, memberX509Obstacle, securitySchema } from '../kinds/security.ts';
import { flattenConfig } from '../mongodb/managedKeys.ts';
import { mapAt, textAt, valueAt } from '../schema/paths.ts';
import { Conversion, keptFields } from './conversion.ts';
import type { TlsSetting } from './mongodbConfig.ts';
import { usesTls } from './operatorRules.ts';
import type { Spec } from './read.ts';

const MODES: Readonly<Record<string, AuthMode>> = {
  SCRAM: 'SCRAM-SHA-256',
  'SCRAM-SHA-256': 'SCRAM-SHA-256',
  'SCRAM-SHA-1': 'SCRAM-SHA-1',
  'MONGODB-CR': 'SCRAM-SHA-1',
  X509: 'X509',
};

const REQUIRE_CLIENT = 'security.authentication.requireClientTLSAuthentication';
export const INTERNAL_CLUSTER = 'security.authentication.internalCluster';
const NO_TLS = 'has no effect while TLS is disabled';

export const asksForX509 = (value: unknown): boolean => textAt(value)?.toUpperCase() === 'X509';

/** Whether the document turns TLS on or off. */
export function hasTlsSetting(spec: Spec): boolean {
  const { enabled, mode } = spec.security?.tls ?? {};
  const options = [spec, spec.shard, spec.configSrv, spec.mongos].flatMap((part) =>
    flattenConfig(mapAt(part, 'additionalMongodConfig')),
  );
  const hasOption = options.some(([key]) => /^net\.(tls|ssl)\.mode$/i.test(key));
  return usesTls(spec) || enabled === false || mode !== undefined || hasOption;
}

/** Converts `spec.security`. `settings` has one entry per component of the database. */
export function convertSecurity(
  spec: Spec,
  settings: readonly TlsSetting[],
  conversion: Conversion,
  stored: unknown,
): void {
  convertTls(spec, settings, conversion, stored);
  convertAuthentication(spec, conversion);
  conversion.set('security.roles', spec.security?.roles);
  if (conversion.target === 'hosts') convertCertificates(spec, conversion, stored);
  else if (conversion.target === 'kubernetes') {
    conversion.set(
      REQUIRE_CLIENT,
      spec.security?.authentication?.requireClientTLSAuthentication || undefined,
    );
    if (usesX509Members(spec, conversion)) conversion.set(INTERNAL_CLUSTER, 'X509');
  }
}

function usesX509Members({ security }: Pick<Spec, 'security'>, conversion: Conversion): boolean {
  const { internalCluster: value, requireClientTLSAuthentication } = security?.authentication ?? {};
  if (!value || value === 'keyFile') return false;
  const converted = {
    ...mapAt(conversion.spec, 'security'),
    authentication: { requireClientTLSAuthentication },
  };
  const obstacle = asksForX509(value)
    ? memberX509Obstacle({ ...conversion.spec, security: converted })
    : 'accepted: X509, keyFile';
  if (obstacle !== null)
    conversion.ignored(INTERNAL_CLUSTER, value, `has no effect, and members use a keyfile: ${obstacle}`);
  return obstacle === null;
}

function convertTls(
  spec: Spec,
  settings: readonly TlsSetting[],
  conversion: Conversion,
  stored: unknown,
): void {
  const { mode, enabled, ca, additionalCertificateDomains: domains } = spec.security?.tls ?? {};
  conversion.set('security.tls.mode', mode);
  conversion.set('security.tls.additionalCertificateDomains', domains);
  if (!usesTls(spec)) {
    withoutTls(spec, settings, conversion, stored);
    conversion.ignored('security.tls.ca', ca, NO_TLS);
    // On hosts, admission warns about the converted field.
    if (conversion.target !== 'hosts')
      conversion.ignored('security.tls.additionalCertificateDomains', domains, NO_TLS);
    return;
  }
  enableTls(textAt(mode) ?? 'requireTLS', settings, conversion);
  if (enabled === (mode === 'disabled')) {
    const field = mode === undefined ? 'certsSecretPrefix' : 'tls.mode';
    conversion.ignored('security.tls.enabled', enabled, `is overridden by spec.security.${field}`);
  }
}

function enableTls(defaultMode: string, settings: readonly TlsSetting[], conversion: Conversion): void {
  const first = settings.find(({ mode }) => mode !== undefined);
  const mode = first?.mode ?? defaultMode;
  conversion.set('security.tls.mode', mode, first?.path ?? 'security.tls.mode');
  for (const setting of settings) {
    if ((setting.mode ?? defaultMode) !== mode)
      conversion.problem(
        setting.path,
        `must be set to ${mode}, like spec.${first?.path}: all components of a cluster use the same TLS mode`,
      );
    else if (setting.mode !== undefined)
      conversion.mapped(setting.path, `became spec.security.tls.mode: ${mode}`);
  }
}

function withoutTls(
  spec: Spec,
  settings: readonly TlsSetting[],
  conversion: Conversion,
  stored: unknown,
): void {
  const explicit = hasTlsSetting(spec);
  // For pods, the control plane applies the default to the automation config.
  const hasDefault = !explicit && conversion.target === 'hosts';
  const isExposed = spec.exposure !== undefined && valueAt(spec, ['exposure', 'enabled']) !== false;
  const chosen = hasDefault ? defaultTlsMode(spec, stored, isExposed) : 'disabled';
  conversion.set('security.tls.mode', chosen, 'security.tls');
  for (const { path, mode = 'disabled' } of settings)
    if (mode !== 'disabled')
      conversion.problem(path, 'requires TLS; set spec.security.tls.enabled: true, or remove this option');
  // belay.dev/v1 defaults to requireTLS, so a document that does not mention TLS gets a warning.
  if (explicit) conversion.mapped('security.tls', 'became spec.security.tls.mode: disabled');
  else if (chosen !== 'requireTLS')
    conversion.warn(
      'security.tls',
      'clients can connect without TLS; to require it, set spec.security.tls.enabled: true',
    );
}

function convertAuthentication({ security }: Spec, conversion: Conversion): void {
  const at = 'security.authentication';
  const { enabled, modes = [] } = security?.authentication ?? {};
  if (enabled !== true && conversion.target !== 'opsManager')
    conversion.warn(
      at,
      'Belay always enables authentication, so clients without credentials are rejected; create a MongoDBUser for them',
    );
  const known = [...new Set(modes.flatMap((mode) => MODES[mode] ?? []))];
  if (known.length > 0) conversion.set(`${at}.modes`, known);
}

interface Move {
  readonly from: string;
  readonly to: string;
  readonly value: unknown;
}

/** Supplied, client and member certificates on hosts. In pods, the operator mounts the Secrets. */
export function convertCertificates(
  spec: Pick<Spec, 'security'>,
  conversion: Conversion,
  stored: unknown,
): void {
  const { certsSecretPrefix: prefix, tls, authentication } = spec.security ?? {};
  const moves: Move[] = [];
  const issued =
    'has no effect without a prefix in spec.security.certsSecretPrefix: Belay issues the certificates';
  if (prefix && conversion.lacksCertificates) {
    const missing = `has no effect because no certificate Secret has the prefix ${prefix}, so Belay issues the certificates; to use your own, apply their Secrets first`;
    conversion.ignored('security.certsSecretPrefix', prefix, missing);
    conversion.ignored('security.tls.ca', tls?.ca, 'has no effect while Belay issues the certificates');
  } else if (prefix) {
    moves.push({ from: 'security.certsSecretPrefix', to: 'security.tls.certsSecretPrefix', value: prefix });
    if (tls?.ca) moves.push({ from: 'security.tls.ca', to: 'security.tls.ca', value: tls.ca });
  } else if (usesTls(spec)) {
    conversion.ignored('security.certsSecretPrefix', prefix, 'is empty, so Belay issues the certificates');
    conversion.ignored('security.tls.ca', tls?.ca, issued);
  }
  if (authentication?.requireClientTLSAuthentication === true) {
    if (textAt(conversion.spec, 'security', 'tls', 'mode') === 'requireTLS')
      moves.push({ from: REQUIRE_CLIENT, to: REQUIRE_CLIENT, value: true });
    else conversion.ignored(REQUIRE_CLIENT, true, 'has no effect unless the TLS mode is requireTLS');
  }
  if (usesX509Members(spec, conversion))
    moves.push({ from: INTERNAL_CLUSTER, to: INTERNAL_CLUSTER, value: 'X509' });
  const deferred = deferredMoves(moves, conversion, stored);
  for (const move of moves) {
    const { from, to, value } = move;
    if (deferred.includes(move)) {
      conversion.ignored(from, value, deferral(from));
      continue;
    }
    conversion.set(to, value, from);
    if (from !== to) conversion.mapped(from, `became spec.${to}`);
    if (from === 'security.tls.ca')
      conversion.warn(
        from,
        `names a Secret on hosts, not a ConfigMap; the Secret ${value} needs the key ca-pem`,
      );
  }
}

const deferral = (field: string): string =>
  `is not in effect yet: the database has run without it, and it ${field === INTERNAL_CLUSTER ? 'restarts each member three times' : 'can lock clients out'}. It applies with the next change of spec.security; to apply it now, apply the document once without it and then with it`;

/** The fields that a database has run without, as long as its security settings stay the same. */
function deferredMoves(moves: readonly Move[], conversion: Conversion, stored: unknown): readonly Move[] {
  const kept = keptFields(mapAt(stored, 'metadata', 'annotations'));
  const ignored = moves.filter(({ from, value }) =>
    from === INTERNAL_CLUSTER ? asksForX509(kept[from]) : kept[from] === value,
  );
  if (ignored.length === 0) return [];
  const without = new Conversion(conversion.target);
  without.set('security', conversion.spec['security']);
  for (const move of moves) if (!ignored.includes(move)) without.set(move.to, move.value);
  const [before, after] = [mapAt(stored, 'spec'), without.spec].map(
    ({ security }) => securitySchema.safeParse(security).data,
  );
  return equalValues(before, after) ? ignored : [];
}
