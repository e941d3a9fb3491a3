import type { Command } from 'commander';
import { BelayError } from '../../../base/error.ts';
import type { ZeropsOptions } from '../../../server/zerops.ts';

export interface ZeropsFlags {
  readonly zeropsUrl?: string;
  readonly zeropsProject?: string;
  readonly zeropsTokenFile?: string;
  readonly zeropsPublicName?: string;
  readonly zeropsNamespaces?: string;
  readonly zeropsNode?: string;
}

export const withZeropsFlags = (command: Command): Command =>
  command
    .option('--zerops-url <url>', 'API of the Zerops region, such as https://api.app-prg1.zerops.io')
    .option('--zerops-project <id>', 'Zerops project for databases with platform: zerops')
    .option('--zerops-token-file <file>', 'file with the Zerops access token')
    .option('--zerops-public-name <name>', 'DNS name of the public addresses of the Zerops project')
    .option(
      '--zerops-namespaces <list>',
      'namespaces whose own operators may create and change databases on Zerops',
    )
    .option('--zerops-node <file>', 'Node 24 executable for linux-x64 to deploy (default: the running one)');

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
    throw new BelayError('Usage', `the Zerops settings lack ${missing.join(', ')}`, {
      retry: 'never',
      fix: 'set --zerops-url, --zerops-project, --zerops-token-file, and a --public-url that the project can reach',
    });
  }
  const namespaces = flags.zeropsNamespaces?.split(',');
  return { url, project, tokenFile, namespaces, publicName: flags.zeropsPublicName, node: flags.zeropsNode };
}
