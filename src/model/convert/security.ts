import { isMap, type Loose, listAt, mapAt, textAt } from '../paths.ts';
import type { Conversion } from './conversion.ts';
import type { TlsSetting } from './mongodbConfig.ts';
import { usesTls } from './operatorRules.ts';

const MODES: Readonly<Record<string, string>> = {
  SCRAM: 'SCRAM-SHA-256',
  'SCRAM-SHA-256': 'SCRAM-SHA-256',
  'SCRAM-SHA-1': 'SCRAM-SHA-1',
  'MONGODB-CR': 'SCRAM-SHA-1',
  X509: 'X509',
};

/** Converts `spec.security`. `settings` has one entry per component of the database. */
export function convertSecurity(spec: Loose, settings: readonly TlsSetting[], conversion: Conversion): void {
  const security = mapAt(spec, 'security');
  convertTls(spec, settings, conversion);
  convertAuthentication(security, conversion);
  if (!Array.isArray(security['roles'])) return;
  conversion.set('security.roles', listAt(security, 'roles'), 'security.roles');
}

function convertTls(spec: Loose, settings: readonly TlsSetting[], conversion: Conversion): void {
  const security = mapAt(spec, 'security');
  const tls = mapAt(security, 'tls');
  conversion.set('security.tls.mode', tls['mode']);
  conversion.set('security.tls.additionalCertificateDomains', tls['additionalCertificateDomains']);
  const issued = 'is not read: Belay issues the certificates, and clients must trust its CA';
  conversion.ignored('security.certsSecretPrefix', security['certsSecretPrefix'], issued);
  conversion.ignored('security.tls.ca', tls['ca'], issued);
  const enabled = usesTls(spec);
  if (enabled) enableTls(textAt(tls, 'mode') ?? 'requireTLS', settings, conversion);
  else disableTls(tls['enabled'] === false || tls['mode'] !== undefined, settings, conversion);
  if (enabled && (tls['mode'] === 'disabled' ? tls['enabled'] === true : tls['enabled'] === false)) {
    const field = tls['mode'] === undefined ? 'certsSecretPrefix' : 'tls.mode';
    conversion.ignored('security.tls.enabled', tls['enabled'], `is overridden by spec.security.${field}`);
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

function disableTls(explicit: boolean, settings: readonly TlsSetting[], conversion: Conversion): void {
  conversion.set('security.tls.mode', 'disabled', 'security.tls');
  for (const { path, mode = 'disabled' } of settings)
    if (mode !== 'disabled')
      conversion.problem(path, 'requires TLS; set spec.security.tls.enabled: true, or remove this option');
  // belay.dev/v1 defaults to requireTLS, so a document that does not mention TLS gets a warning.
  if (explicit) conversion.mapped('security.tls', 'became spec.security.tls.mode: disabled');
  else
    conversion.warn(
      'security.tls',
      'members run with TLS disabled; to enable it, set spec.security.tls.enabled: true',
    );
}

function convertAuthentication(security: Loose, conversion: Conversion): void {
  const at = 'security.authentication';
  const authentication = mapAt(security, 'authentication');
  if (authentication['enabled'] !== true) {
    conversion.warn(
      at,
      'Belay always enables authentication, so clients without credentials are rejected; create a MongoDBUser for them',
    );
  }
  const modes = listAt(authentication, 'modes').flatMap(
    (mode) => Object.entries(MODES).find(([name]) => name === mode)?.[1] ?? [],
  );
  if (modes.length > 0) conversion.set(`${at}.modes`, [...new Set(modes)], `${at}.modes`);
  const reasons: Readonly<Record<string, string>> = {
    internalCluster: 'members authenticate to each other with a keyfile managed by Belay',
    ignoreUnknownUsers: 'Belay never changes users that have no MongoDBUser',
    requireClientTLSAuthentication: 'clients can connect without a certificate',
    agents: 'Belay manages the credentials of its agents',
    ldap: 'LDAP is not supported',
    oidcProviderConfigs: 'OIDC is not supported',
  };
  for (const [key, reason] of Object.entries(reasons)) {
    const value = authentication[key];
    if (isMap(value) && Object.keys(value).length === 0) continue;
    conversion.ignored(`${at}.${key}`, value, `has no effect: ${reason}`);
  }
}
