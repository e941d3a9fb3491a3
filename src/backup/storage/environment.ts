/** The agent's variables that the backup tools need to reach a storage. */

/** The host's cloud identity, CAs and proxy. AWS_CA_BUNDLE is left out, because logical and physical backups fail with it. */
const INHERITED = /^(AWS_(?!CA_BUNDLE)\w+|SSL_CERT_(FILE|DIR)|(HTTPS?|NO)_PROXY)$/i;

/** The host's identity comes from these addresses on EC2, ECS and EKS. A proxy would answer with its own. */
const METADATA_SERVICES = '169.254.169.254,169.254.170.2,169.254.170.23';

export function inheritedEnvironment(env: NodeJS.ProcessEnv = process.env): Record<string, string> {
  const inherited = Object.fromEntries(
    Object.entries(env).flatMap(([name, value]) =>
      value !== undefined && INHERITED.test(name) ? [[name, value]] : [],
    ),
  );
  if (!env['HTTP_PROXY'] && !env['http_proxy']) return inherited;
  const NO_PROXY = [env['NO_PROXY'] || env['no_proxy'], METADATA_SERVICES].filter(Boolean).join();
  return { ...inherited, NO_PROXY };
}
