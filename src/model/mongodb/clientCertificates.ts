/** Carries spec.security.authentication.requireClientTLSAuthentication to the agent, as a mongod option. */
import { type Loose, mapAt, valueAt } from '../schema/paths.ts';

export function withClientCertificates(config: Loose, required = false): Loose {
  if (!required) return config;
  const tls = { ...mapAt(config, 'net', 'tls'), allowConnectionsWithoutCertificates: false };
  return { ...config, net: { ...mapAt(config, 'net'), tls } };
}

export const requiresClientCertificates = (config: Loose | undefined): boolean =>
  valueAt(config, ['net', 'tls', 'allowConnectionsWithoutCertificates']) === false;
