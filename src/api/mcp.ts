/** MCP's Streamable HTTP transport. */
import { z } from 'zod';
import { DATABASE, routes } from './route.ts';

export const SESSION_HEADER = 'mcp-session-id';

export const messageSchema = z
  .strictObject({
    jsonrpc: z.literal('2.0'),
    id: z.union([z.string().max(200), z.int()]).optional(),
    method: z.string().max(200).optional(),
    params: z.looseObject({ _meta: z.looseObject({}).optional() }).optional(),
    result: z.looseObject({}).optional(),
    error: z.looseObject({}).optional(),
  })
  .refine(
    ({ method, result, error }) => [method, result, error].filter((part) => part !== undefined).length === 1,
    'must have one of method, result and error',
  );
export type Message = z.output<typeof messageSchema>;

export function mcpTransport(write: boolean) {
  const suffix = write ? 'ReadWrite' : '';
  const path = `${DATABASE}/mcp${write ? '/read-write' : ''}` as const;
  const base = {
    // The handler also requires spec.dataAccess.readRole.
    role: write ? 'operator' : 'viewer',
    audit: 'none',
    headers: { [SESSION_HEADER]: 'From the response to initialize.' },
  } as const;
  return routes('MongoDB', {
    send: {
      ...base,
      route: `POST ${path}`,
      id: `sendMcpMessage${suffix}`,
      summary: `${write ? 'Read and change' : 'Read'} data over MCP`,
      loses: [],
      body: messageSchema,
      responses: {
        200: ['A JSON-RPC response, or an event stream that ends with it', messageSchema],
        202: ['Accepted'],
      },
    },
    end: {
      ...base,
      route: `DELETE ${path}`,
      id: `endMcpSession${suffix}`,
      summary: 'End an MCP session',
      loses: [],
      responses: { 204: ['Ended'] },
    },
    openStream: {
      ...base,
      route: `GET ${path}`,
      id: `openMcpStream${suffix}`,
      summary: 'Tell an MCP client that there is no notification stream',
      responses: { 405: ['Always'] },
    },
  });
}
