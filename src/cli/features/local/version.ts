import { BelayError } from '../../../base/error.ts';
import { type Context, printData, structured } from '../../core/context.ts';
import { ownCommit, ownVersion } from '../../core/version.ts';

/** `belay version`: the versions of the CLI and, if it responds, the control plane. */
export async function version(context: Context): Promise<void> {
  const { client, terminal } = context;
  const server = await client
    .call('GET /openapi.json')
    .then(({ info }) => info.version)
    .catch((error: unknown) =>
      error instanceof BelayError
        ? error
        : new BelayError('ServerUnreachable', `cannot reach a control plane at ${client.url}`),
    );
  const found = {
    belay: ownVersion(),
    node: process.versions.node,
    server: server instanceof BelayError ? null : server,
    url: client.url,
    commit: ownCommit(),
  };
  if (structured(context)) return printData(context, found);
  terminal.out(`belay ${found.belay}   node ${found.node}`);
  if (server instanceof BelayError) terminal.err(server.message);
  else terminal.out(`control plane ${server} at ${client.url}`);
  // Last, so that scripts find the other lines where they were.
  terminal.out(`commit ${found.commit ?? 'unknown'}`);
}
