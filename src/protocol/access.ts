/** The requests that list a member's users and end their connections. */

import { z } from 'zod';
import { flag, list, type ObjectOf, secretText, text } from './schema.ts';

export const MAX_LISTED_USERS = 5_000;

const name = { user: text, db: text };
export type UserName = ObjectOf<typeof name>;

const databaseUser = z.object({
  ...name,
  roles: list(z.object({ role: text, db: text })),
  /** It can manage users, control the servers or reach every database. */
  administrative: flag,
  /** It cannot log in, as after a lock-out. */
  disabled: flag,
});
export type DatabaseUser = Readonly<z.output<typeof databaseUser>>;

/** Administrative users come first. `omitted` counts those beyond the limit. */
export const userList = z.object({ users: list(databaseUser, MAX_LISTED_USERS), omitted: z.int() });
export type UserList = Readonly<z.output<typeof userList>>;

/** Without `password` and `disable`, the user's credentials stay. */
export const logOutRequest = z.object({
  ...name,
  password: secretText.exactOptional(),
  disable: z.literal(true).exactOptional(),
});
export type LogOutRequest = Readonly<z.output<typeof logOutRequest>>;

/** `userId` is the user's new id in hex, or null if the replica set does not have the user. */
export const loggedOutUser = z.object({ ...name, userId: text.nullable() });
export type LoggedOutUser = Readonly<z.output<typeof loggedOutUser>>;
