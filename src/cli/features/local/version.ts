import { BelayError } from '../../../base/error.ts';
import { type Context, printData, structured } from '../../core/context.ts';
import { ownCommit, ownVersion } from '../../core/version.ts';

/** `belay version`: the versions of the CLI and, if it responds, the control plane. */
export async function version(context: Context): Promise<void> {
  const { client, terminal } = context;
  const server = await serverVersion(context);
  const found = {
    belay: ownVersion(),
    node: process.versions.node,
    server: server.version,
    url: client.url,
    commit: ownCommit(),
  };
  if (structured(context)) return printData(context, found);
  terminal.out(`belay ${found.belay}   node ${found.node}`);
  if (server.version !== null) terminal.out(`control plane ${server.version} at ${client.url}`);
  else terminal.err(server.why);
  // Last, so that scripts find the other lines where they were.
  terminal.out(`commit ${found.commit ?? 'unknown'}`);
}

async function serverVersion({
  client,
}: Context): Promise<{ readonly version: string | null; readonly why: string }> {
  try {
    const document = await client.call('GET /openapi.json');
    return { version: document.info.version, why: '' };
  } catch (error) {
    const why = error instanceof BelayError ? error.message : `cannot reach a control plane at ${client.url}`;
    return { version: null, why };
  }
}
