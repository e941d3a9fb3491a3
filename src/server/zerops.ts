/** Connects the Zerops platform to the control plane. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import pkg from '../../package.json' with { type: 'json' };
import { ignoring, usage } from '../base/error.ts';
import { Secret } from '../base/secret.ts';
import { HOUR } from '../base/units.ts';
import type { Informer } from '../engine/informer.ts';
import { isKind, type Store } from '../engine/store.ts';
import { isDnsLabel, isDnsName } from '../model/schema/network.ts';
import { knownStatus } from '../mongodb/plan/status/status.ts';
import { isSecureUrl } from '../platforms/zerops/api.ts';
import { agentArtifact } from '../platforms/zerops/artifact.ts';
import type { Enrollment } from '../platforms/zerops/deploy.ts';
import { type ZeropsDeps, ZeropsPlatform } from '../platforms/zerops/platform.ts';
import { readSecretFile } from '../security/secretFile.ts';
import type { Tokens } from '../security/tokens.ts';
import type { CertificateAuthority } from '../security/types.ts';

export interface ZeropsOptions {
  readonly url: string;
  readonly project: string;
  readonly tokenFile: string;
  readonly publicName?: string | undefined;
  /** Namespaces whose scoped operators may create and change databases in the project. */
  readonly namespaces?: readonly string[] | undefined;
  readonly node?: string | undefined;
}

interface Deps extends Pick<ZeropsDeps, 'agents' | 'clock' | 'log' | 'holds'> {
  readonly store: Store;
  readonly tokens: Tokens;
  readonly ca: CertificateAuthority;
  readonly informer: Informer;
  readonly agentUrls: readonly string[];
  readonly dataDir: string;
}

/** Call before the informer opens. Throws `Usage` for invalid options, but tolerates an outage of Zerops. */
export async function openZerops(options: ZeropsOptions, deps: Deps): Promise<ZeropsPlatform> {
  checkOptions(options);
  await readToken(options.tokenFile);
  const platform = new ZeropsPlatform({
    ...deps,
    ...options,
    version: pkg.version,
    token: () => readToken(options.tokenFile),
    artifact: agentArtifact(join(deps.dataDir, 'zerops'), options.node),
    enrollment: enrollment(deps),
    reservedPorts: trackPublicPorts(deps.informer),
  });
  await platform.refresh();
  return platform;
}

function checkOptions({ url, project, publicName, namespaces = [], node }: ZeropsOptions): void {
  if (!isSecureUrl(url)) throw usage('--zerops-url must be an https URL without credentials');
  if (!/^[\w-]{1,32}$/.test(project)) throw usage("--zerops-project must be the id in the project's URL");
  if (publicName !== undefined && !isDnsName(publicName))
    throw usage('--zerops-public-name must be a lower-case DNS name');
  if (!namespaces.every(isDnsLabel))
    throw usage('--zerops-namespaces must be a comma-separated list of namespaces');
  if (node !== undefined && !existsSync(node)) throw usage('--zerops-node must name an existing file');
}

/** Read for each request, so that the token can be replaced without a restart. */
async function readToken(file: string): Promise<Secret<string>> {
  const token = await readSecretFile(file, 'key');
  if (!token.ok) throw usage(`the file of --zerops-token-file ${token.error}`, 'write only the token to it');
  if (!/^[!-~]{8,4096}$/.test(token.value)) throw usage('--zerops-token-file must contain only the token');
  return new Secret(token.value);
}

function enrollment({ store, tokens, ca, agentUrls: urls }: Deps): Enrollment {
  const keyOf = (name: string) => ({ kind: 'Host', namespace: 'default', name });
  return {
    controlPlane: () => ({ urls, caFingerprint: `sha256:${ca.authority.issuer}` }),
    invite: async (host) => (await tokens.createJoinToken({ host, validFor: HOUR })).token,
    hasJoined: async (host) => (await store.get(keyOf(host))) !== null,
    revoke: async (host) => {
      for (const { id, role } of await tokens.list('join')) if (role === host) await store.deleteToken(id);
      await store.update(keyOf(host), { delete: true }).catch(ignoring('NotFound'));
    },
  };
}

function trackPublicPorts(informer: Informer): () => readonly number[] {
  const ports = new Map<string, readonly number[]>();
  informer.onChange(({ before, after }) => {
    if (before !== null) ports.delete(before.metadata.uid);
    if (!isKind(after, 'MongoDB') || after.spec.platform !== 'zerops') return;
    const endpoints = knownStatus(after.status)?.endpoints ?? [];
    ports.set(
      after.metadata.uid,
      endpoints.filter(({ kind }) => kind === 'public').map(({ port }) => port),
    );
  });
  return () => [...ports.values()].flat();
}
