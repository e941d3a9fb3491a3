/** Formats the commands that Belay suggests, so that they can be pasted into a POSIX shell. */

const quoted = (word: string): string =>
  /^[\w@%+:,./-][\w@%+=:,./-]*$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

export const commandLine = (...words: readonly string[]): string => words.map(quoted).join(' ');

/**
 * A `belay` command. `namespace` is null for hosts, tasks and other objects that have none. It is printed even when it
 * is `default`, because BELAY_NAMESPACE may select another one in the reader's shell.
 */
export const belay = (namespace: string | null, ...words: readonly string[]): string =>
  commandLine('belay', ...words, ...(namespace === null ? [] : ['-n', namespace]));

/** Creates a token for one namespace, or for the whole installation if `namespace` is null. */
export const tokenCommand = (role: string, namespace: string | null, name = 'NAME'): string =>
  belay(
    null,
    'token',
    'create',
    name,
    '--role',
    role,
    ...(namespace === null ? [] : ['--namespaces', namespace]),
  );
