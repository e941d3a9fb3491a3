/** The limits of a host or a server that stop a member or its clients, and the errors that show them. */

export const LIMIT_NAMES = [
  'Connections',
  'Sessions',
  'OpenFiles',
  'HostOpenFiles',
  'Threads',
  'MemoryMaps',
  'Memory',
  'Inodes',
  'ReadOnlyVolume',
] as const;
export type LimitName = (typeof LIMIT_NAMES)[number];

export interface OsError {
  /** Such as `EMFILE`. */
  readonly code: string;
  readonly message: string;
}

/** The first match counts. mongod logs the C library's text of an error. */
// biome-ignore format: one row for each error
const OS_ERRORS: readonly (OsError & { readonly limit?: LimitName; readonly pattern?: RegExp })[] = [
  { code: 'ENFILE', message: 'Too many open files in system', limit: 'HostOpenFiles' },
  { code: 'EMFILE', message: 'Too many open files', limit: 'OpenFiles' },
  { code: 'EROFS', message: 'Read-only file system', limit: 'ReadOnlyVolume' },
  { code: 'ENOSPC', message: 'No space left on device' },
  { code: 'EDQUOT', message: 'Disk quota exceeded' },
  // A locked file gives the same error.
  { code: 'EAGAIN', message: 'Resource temporarily unavailable', limit: 'Threads', pattern: /(pthread_create|thread creation|std::system_error|std::exception::what).*Resource temporarily unavailable/i },
  { code: 'ENOMEM', message: 'Cannot allocate memory' },
  { code: 'EFBIG', message: 'File too large' },
  { code: 'EIO', message: 'Input/output error' },
  { code: 'EACCES', message: 'Permission denied' },
  { code: 'EPERM', message: 'Operation not permitted' },
];

/** The operating system's error in a server's error messages, and the limit that causes it. */
export function osErrorIn(text: string): { readonly osError?: OsError; readonly limit?: LimitName } {
  const found = OS_ERRORS.find(({ message, pattern }) => pattern?.test(text) ?? text.includes(message));
  if (found === undefined) return {};
  const { code, message, limit } = found;
  return { osError: { code, message }, ...(limit && { limit }) };
}
