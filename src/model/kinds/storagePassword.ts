/** restic trims a password file, and the prompts of restic and age take only printable characters. */

/** Why those programs would not get this password as it is; null if they would. */
export function passwordFlaw(password: string): string | null {
  if (password === '') return 'is empty';
  if (/[\r\n]$/.test(password)) return 'ends with a line break';
  if (password.trim() !== password) return 'begins or ends with white space';
  if (/\p{Cc}/u.test(password)) return 'contains a control character';
  return password.includes('\uFFFD') ? 'is not valid UTF-8' : null;
}

export const flawedPasswordText = (storage: string, flaw: string): string =>
  `the password of BackupStorage ${storage} ${flaw}, so restic and age would read it differently in a recovery without Belay`;

export const LINE_BREAK_HINT = 'a line break at its end is part of a password';

/** On a Secret: its password replaces that of a storage, even if the existing backups need the previous one. */
export const REPLACE_PASSWORD_ANNOTATION = 'belay.dev/replace-password';

/** The passwords that the manual and the examples of any release have shown. */
export const PUBLISHED_PASSWORDS: ReadonlySet<string> = new Set([
  'replace-this-password',
  'another-password',
  'change-me',
  'change-me-please',
  'YOUR_PASSWORD',
]);
