/** JSON-RPC messages. */
import type { Message } from '../../../api/mcp.ts';

export const METHOD_NOT_FOUND = -32601;
const INTERNAL_ERROR = -32603;

export const errorReply = (id: Message['id'], message: string, code: number = INTERNAL_ERROR): Message => ({
  jsonrpc: '2.0',
  id,
  error: { code, message },
});

/** A failure that the assistant gets to read. */
export const toolError = (id: Message['id'], text: string): Message => ({
  jsonrpc: '2.0',
  id,
  result: { isError: true, content: [{ type: 'text', text }] },
});
