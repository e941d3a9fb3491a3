/** JSON-RPC messages. */
import { z } from 'zod';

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
