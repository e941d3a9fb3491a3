import { type Document, MongoServerError } from 'mongodb';

/** Runs one command in a database, with a time limit. */
export type Ask = (database: string, command: Document) => Promise<Document>;

/**
 * The options of a cursor over many small documents, which it does not decode. The driver keeps an index of every document
 * in a batch. For the default batch of 16 MiB, that takes 150 MiB with short oplog entries and 1 GiB with tiny documents.
 */
export const RAW_BATCHES = { raw: true, batchSize: 2_000 } as const;

export const USER_NOT_FOUND = 11;
export const NAMESPACE_NOT_FOUND = 26;
export const DUPLICATE_KEY = 11_000;

/** Whether a router has sent this reply to `hello`. */
export const isRouterReply = (hello: Document): boolean => hello['msg'] === 'isdbgrid';

/** The server's error code; null if no server answered. */
export const codeOf = (failure: unknown): number | null =>
  failure instanceof MongoServerError && typeof failure.code === 'number' ? failure.code : null;
