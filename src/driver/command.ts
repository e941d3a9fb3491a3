import { type Document, MongoServerError } from 'mongodb';

/** Runs one command in a database, with a time limit. */
export type Ask = (database: string, command: Document) => Promise<Document>;

/** The server's error code; null if no server answered. */
export const codeOf = (failure: unknown): number | null =>
  failure instanceof MongoServerError && typeof failure.code === 'number' ? failure.code : null;
