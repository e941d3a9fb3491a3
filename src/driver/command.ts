import { type Document, MongoServerError } from 'mongodb';

/** Runs one command in a database, with a time limit. */
export type Ask = (database: string, command: Document) => Promise<Document>;

export const USER_NOT_FOUND = 11;
export const NAMESPACE_NOT_FOUND = 26;
export const DUPLICATE_KEY = 11_000;

/** Whether a router has sent this reply to `hello`. */
export const isRouterReply = (hello: Document): boolean => hello['msg'] === 'isdbgrid';

/** The server's error code; null if no server answered. */
export const codeOf = (failure: unknown): number | null =>
  failure instanceof MongoServerError && typeof failure.code === 'number' ? failure.code : null;
