import { usage } from '../../../base/error.ts';
import type { ZeropsOptions } from '../../../server/zerops.ts';

export interface ZeropsFlags {
  readonly zeropsUrl?: string;
  readonly zeropsProject?: string;
  readonly zeropsTokenFile?: string;
  readonly zeropsPublicName?: string;
  readonly zeropsNamespaces?: string;
  readonly zeropsNode?: string;
}

export function zeropsOf(
  flags: ZeropsFlags & { readonly publicUrl?: readonly string[] },
): ZeropsOptions | undefined {
  if (!Object.keys(flags).some((name) => name.startsWith('zerops'))) return undefined;
  const { zeropsUrl: url, zeropsProject: project, zeropsTokenFile: tokenFile } = flags;
  if (!url || !project || !tokenFile || !flags.publicUrl) {
    const required = {
      '--zerops-url': url,
      '--zerops-project': project,
      '--zerops-token-file': tokenFile,
      '--public-url': flags.publicUrl,
    };
    const missing = Object.entries(required).flatMap(([flag, value]) => (value ? [] : [flag]));
    throw usage(
      `the Zerops settings lack ${missing.join(', ')}`,
      'set --zerops-url, --zerops-project, --zerops-token-file, and a --public-url that the project can reach',
    );
  }
  const namespaces = flags.zeropsNamespaces?.split(',');
  return { url, project, tokenFile, namespaces, publicName: flags.zeropsPublicName, node: flags.zeropsNode };
}
