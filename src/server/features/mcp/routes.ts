/** MCP's Streamable HTTP transport. Every message is authorized on its own. */

import { PassThrough } from 'node:stream';
import { type Message, mcpTransport, SESSION_HEADER } from '../../../api/mcp.ts';
import { check, malformed, permanent } from '../../../base/error.ts';
import { textAt } from '../../../model/schema/paths.ts';
import type { ApiDeps } from '../../deps.ts';
import { problemDocument } from '../../http/problem.ts';
import { type Call, type Endpoint, implement } from '../../http/route.ts';
import { type Access, type Caller, resolveAccess } from './access.ts';
import { MAX_INITIALIZE_LENGTH } from './limits.ts';
import { errorReply, METHOD_NOT_FOUND, toolError } from './messages.ts';
import { toolRefusal } from './policy.ts';
import type { Relay } from './process.ts';
import type { McpSessions, Session } from './sessions.ts';

interface Exchange {
  readonly deps: ApiDeps;
  readonly sessions: McpSessions;
  readonly call: Call;
  readonly caller: Caller;
  readonly access: Access;
}

export function mcpRoutes(deps: ApiDeps, sessions: McpSessions): readonly Endpoint[] {
  return [false, true].flatMap((write) => {
    const exchange = async (call: Call): Promise<Exchange> => {
      check(call.identity !== null, 'mcp', 'the route needs a token');
      const caller = {
        identity: call.identity,
        namespace: call.param('ns'),
        name: call.param('name'),
        write,
      };
      return { deps, sessions, call, caller, access: await resolveAccess(deps, caller) };
    };
    return implement(mcpTransport(write), {
      send: async (call) => receive(await exchange(call), call.body),
      end: async (call) => sessions.end(sessionOf(await exchange(call))),
      openStream: ({ reply }) => void reply.header('allow', 'POST, DELETE'),
    });
  });
}

function sessionOf({ sessions, call, caller, access }: Exchange): Session {
  const id = call.header(SESSION_HEADER);
  if (id !== undefined) return sessions.find(id, caller, access);
  throw malformed(`the header ${SESSION_HEADER} is missing`, 'send initialize first');
}

async function receive(exchange: Exchange, message: Message): Promise<Message | undefined> {
  const { sessions, call, access } = exchange;
  const { id, method, params } = message;
  if (method === 'initialize' && id !== undefined) return initialize(exchange, message);
  const session = sessionOf(exchange);
  if (id === undefined || method === undefined) {
    if (method === undefined) session.process?.send(message);
    if (method === 'notifications/cancelled') session.process?.cancel(params?.['requestId']);
    return void call.reply.status(202);
  }
  if (method === 'ping') return { jsonrpc: '2.0', id, result: {} };
  if (method === 'tools/list') return sessions.use(session, access, (process) => process.request(message));
  if (method === 'tools/call') return callTool(exchange, session, message);
  return errorReply(id, `${method} is not supported`, METHOD_NOT_FOUND);
}

async function initialize({ sessions, call, caller, access }: Exchange, message: Message): Promise<Message> {
  if (JSON.stringify(message).length > MAX_INITIALIZE_LENGTH)
    throw permanent('TooLarge', `initialize has more than ${MAX_INITIALIZE_LENGTH} characters`);
  const session = sessions.create(caller, access, message);
  try {
    const response = await sessions.use(session, access, (process) => process.initialized);
    if (response.result === undefined) return response;
    void call.reply.header(SESSION_HEADER, session.id);
    // The server's resources and logs describe the control plane's machine.
    return { ...response, result: { ...response.result, capabilities: { tools: {} } } };
  } finally {
    if (!call.reply.hasHeader(SESSION_HEADER)) sessions.end(session);
  }
}

/** Responds with a stream, on which the server can ask the user to confirm a deletion. */
async function callTool(
  exchange: Exchange,
  session: Session,
  message: Message,
): Promise<Message | undefined> {
  const { deps, sessions, call, caller, access } = exchange;
  const { id, params = {} } = message;
  const refusal = toolRefusal(params, access.write);
  await audit(exchange, message, refusal);
  if (refusal !== null) return toolError(id, refusal);
  const { member } = access;
  if (member === null) return toolError(id, `${caller.name} has no reachable primary or router; retry later`);
  const stream = new PassThrough();
  const relay: Relay = (event) => void stream.write(`data: ${JSON.stringify(event)}\n\n`);
  stream.write(': accepted\n\n');
  void call.reply.type('text/event-stream').header('x-accel-buffering', 'no').send(stream);
  const response = await sessions
    .use(session, access, async (process) => {
      await process.bridge.use(member);
      if (stream.destroyed) return toolError(id, 'cancelled');
      const cancel = (): void => process.cancel(id);
      stream.once('close', cancel);
      return process.request(message, relay).finally(() => stream.off('close', cancel));
    })
    .catch((failure) => toolError(id, problemDocument(failure, deps.log, call.request.id).detail));
  relay(response);
  stream.end();
  return call.reply;
}

/** Filters and documents are application data, and are not recorded. */
function audit(
  { deps, call, caller, access }: Exchange,
  { params }: Message,
  refusal: string | null,
): Promise<void> {
  const place = ['database', 'collection'].flatMap((key) => {
    const value = textAt(params, 'arguments', key);
    return value === undefined ? [] : [`${key}=${value}`];
  });
  return deps.audit.record({
    api: 'mcp',
    type: refusal === null ? 'data-access' : 'denial',
    actor: caller.identity.name,
    credential: caller.identity.id,
    address: call.request.ip,
    action: textAt(params, 'name') ?? 'tools/call',
    namespace: caller.namespace,
    target: `MongoDB/${caller.name}`,
    detail: [`user=${access.username}`, ...place].join(' ') + (refusal === null ? '' : `: ${refusal}`),
  });
}
