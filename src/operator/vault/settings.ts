/** The Vault settings, from the ConfigMap that MongoDB's operator documents. */
import type { KubeClient } from '../kubernetes/client.ts';
import { misconfigured } from './fault.ts';

const CONFIG_MAP = 'secret-configuration';

/** The keys that hold paths, and their defaults. The last three are Belay's; MongoDB's operator has them built in. */
const PATHS = {
  OPERATOR_SECRET_BASE_PATH: 'mongodbenterprise/operator',
  DATABASE_SECRET_BASE_PATH: 'mongodbenterprise/database',
  VAULT_KV_MOUNT: 'secret',
  VAULT_AUTH_MOUNT: 'kubernetes',
  VAULT_ROLE: 'mongodbenterprise',
};

export interface VaultSettings {
  readonly address: string;
  /** Undefined for the system's CAs. */
  readonly ca: string | undefined;
  readonly role: string;
  readonly authMount: string;
  readonly kvMount: string;
  readonly basePaths: { readonly operator: string; readonly database: string };
  /** Whether connection Secrets contain the user's password. */
  readonly copyPasswords: boolean;
}

export async function readSettings(
  client: Pick<KubeClient, 'get'>,
  namespace: string,
): Promise<VaultSettings> {
  const source = `ConfigMap ${namespace}/${CONFIG_MAP}`;
  const configMap = await client.get('ConfigMap', namespace, CONFIG_MAP);
  if (configMap === undefined)
    throw misconfigured(
      `SECRET_BACKEND is VAULT_BACKEND, but ${source} does not exist; the chart creates it with operator.vaultSecretBackend.enabled`,
    );
  const data = configMap?.data ?? {};
  const text = (key: string): string => data[key]?.trim() ?? '';
  const invalid = (key: string, rule: string): Error => misconfigured(`${key} in ${source} ${rule}`);
  const path = (key: keyof typeof PATHS): string => {
    const value = text(key).replace(/^\/+|\/+$/g, '') || PATHS[key];
    if (value.split('/').every((segment) => /^\w[\w.-]*$/.test(segment))) return value;
    throw invalid(key, `must be like ${PATHS[key]}, of letters, digits and "_.-"`);
  };

  const address = text('VAULT_SERVER_ADDRESS').replace(/\/+$/, '');
  if (!/^https?:\/\/[^@?#]+$/.test(address) || !URL.canParse(address))
    throw invalid('VAULT_SERVER_ADDRESS', 'must be an http or https URL without credentials or query');
  if (!['', 'true', 'false'].includes(text('COPY_PASSWORDS')))
    throw invalid('COPY_PASSWORDS', 'must be true or false');
  const caSecret = text('TLS_SECRET_REF');
  if (caSecret !== '' && !address.startsWith('https:'))
    throw invalid('VAULT_SERVER_ADDRESS', 'must be an https URL, because TLS_SECRET_REF is set');
  const encoded = caSecret && (await client.get('Secret', namespace, caSecret))?.data?.['ca.crt'];
  const ca = encoded ? Buffer.from(encoded, 'base64').toString() : undefined;
  if (caSecret !== '' && !ca)
    throw misconfigured(`Secret ${namespace}/${caSecret} must exist and have Vault's CA in the key ca.crt`);
  return {
    address,
    ca,
    role: path('VAULT_ROLE'),
    authMount: path('VAULT_AUTH_MOUNT'),
    kvMount: path('VAULT_KV_MOUNT'),
    basePaths: { operator: path('OPERATOR_SECRET_BASE_PATH'), database: path('DATABASE_SECRET_BASE_PATH') },
    copyPasswords: text('COPY_PASSWORDS') !== 'false',
  };
}
