/** Configures rclone through its environment, so that the credentials reach neither its arguments nor a file. */
import { hash } from 'node:crypto';
import { join, posix } from 'node:path';
import { tunnelProxyFor } from '../../net/proxy.ts';
import type { RcloneStorage } from '../../protocol/storage.ts';
import { caVariable, inheritedEnvironment } from './environment.ts';
import { directoryFiles } from './files.ts';

/** The remote for the storage's directory. */
export const FOLDER = 'folder:';
/** The rclone remote of a directory for restic, which expects a file to appear whole. */
export const ATOMIC_FOLDER = 'atomic:';

type Options = Readonly<Record<string, string | number | boolean>>;

const GLOBAL: Options = {
  config: '/dev/null',
  log_level: 'ERROR',
  log_format: 'nolevel',
  contimeout: '10s',
  low_level_retries: 3,
  buffer_size: 0,
  checkers: 4,
  use_server_modtime: true,
};

const variables = (prefix: string, options: Options): Record<string, string> =>
  Object.fromEntries(
    Object.entries(options).map(([name, value]) => [`${prefix}_${name.toUpperCase()}`, String(value)]),
  );

/** Without this list, the server may present a key of another type. */
export const hostKeyAlgorithms = (hostKeys: readonly string[]): readonly string[] =>
  hostKeys.flatMap((key) =>
    key.replace(/ .*/, '').replace('ssh-rsa', 'rsa-sha2-512 rsa-sha2-256').split(' '),
  );

async function hostKeyOptions(
  { host, port, hostKeys }: Extract<RcloneStorage, { type: 'sftp' }>,
  directory: string,
): Promise<Options> {
  const text = hostKeys.map((key) => `[${host}]:${port} ${key}\n`).join('');
  const name = `known_hosts-${hash('sha256', text).slice(0, 16)}`;
  await directoryFiles(directory, new AbortController().signal).write(name, text);
  return {
    known_hosts_file: join(directory, name),
    host_key_algorithms: hostKeyAlgorithms(hostKeys).join(' '),
  };
}

function proxyOption(host: string, port: number): Options {
  const proxy = tunnelProxyFor(host, port);
  return proxy === null ? {} : { http_proxy: proxy.href };
}

function s3Options({
  endpointUrl,
  region,
  forcePathStyle,
  credentials,
  asOf,
}: Extract<RcloneStorage, { type: 's3' }>): Options {
  const keys = credentials && {
    access_key_id: credentials.accessKeyId.reveal(),
    secret_access_key: credentials.secretAccessKey.reveal(),
  };
  return {
    type: 's3',
    ...(endpointUrl ? { provider: 'Other', endpoint: endpointUrl } : { provider: 'AWS' }),
    ...(keys ?? { env_auth: true }),
    region,
    force_path_style: forcePathStyle,
    no_check_bucket: true,
    version_at: asOf,
    // Without this option, rclone starts by testing whether its root is a file, and lists every version below the root for that.
    no_head_object: true,
  };
}

async function backendOptions(storage: RcloneStorage, directory: string): Promise<Options> {
  if (storage.type === 's3') return s3Options(storage);
  const credential = storage.credential?.reveal().trim();
  // rclone would fall back to the identity of the host.
  if (!credential) throw new Error('the value in the Secret of spec.credentialsSecretRef is empty');
  switch (storage.type) {
    case 'azure':
      return {
        type: 'azureblob',
        account: storage.account,
        key: credential,
        ...(storage.endpointUrl && { endpoint: storage.endpointUrl }),
        no_check_container: true,
        upload_concurrency: 2,
      };
    case 'gcs':
      return {
        type: 'gcs',
        service_account_credentials: credential,
        ...(storage.endpointUrl && { endpoint: `${storage.endpointUrl.replace(/\/+$/, '')}/storage/v1/` }),
        no_check_bucket: true,
        bucket_policy_only: true,
      };
    case 'sftp':
      return {
        type: 'sftp',
        host: storage.host,
        port: storage.port,
        user: storage.user,
        key_pem: credential.replace(/\r?\n/g, '\\n'),
        ...(await hostKeyOptions(storage, directory)),
        ...proxyOption(storage.host, storage.port),
        shell_type: 'none',
        disable_hashcheck: true,
        set_modtime: false,
        ...(storage.maxConnections && { connections: storage.maxConnections }),
      };
  }
}

/** `directory` is private, and lasts while rclone runs. */
export async function rcloneEnvironment(
  storage: RcloneStorage,
  directory: string,
): Promise<Record<string, string>> {
  const remote = `store:${posix.join(storage.type === 'sftp' ? '/' : storage.bucket, storage.prefix)}`;
  const alias = { type: 'alias', remote };
  // SFTP writes in place. The chunker uploads under a temporary name, and stores a file below its chunk size unchanged.
  const chunker = { type: 'chunker', remote, chunk_size: '1P', hash_type: 'none' };
  // The time without a byte. A listing of a bucket's versions can be slow.
  const timeout = storage.type === 's3' ? '5m' : '1m';
  const no_check_certificate = storage.type === 's3' && storage.insecureSkipTLSVerify === true;
  const usesIdentity = storage.type === 's3' && storage.credentials === undefined;
  const inherited = Object.entries(inheritedEnvironment()).filter(
    ([name]) => usesIdentity || !/^AWS_/i.test(name),
  );
  return {
    ...Object.fromEntries(inherited),
    ...variables('RCLONE', { ...GLOBAL, timeout, no_check_certificate }),
    ...(await caVariable(storage.type === 'sftp' ? undefined : storage.caPem, directory)),
    ...variables('RCLONE_CONFIG_STORE', await backendOptions(storage, directory)),
    ...variables('RCLONE_CONFIG_FOLDER', alias),
    ...variables('RCLONE_CONFIG_ATOMIC', storage.type === 'sftp' ? chunker : alias),
  };
}
