/** The executables of a MongoDB installation. */
export const PRODUCTS = ['mongod', 'mongos'] as const;

/** A version as `--version` prints it: `db version v8.0.32-14`. */
export const VERSION_LINE = /(?:db|mongos) version v(\d+\.\d+\.\d+(?:-[0-9A-Za-z.]+)?)/;
