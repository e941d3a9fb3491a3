/** The attributes of a certificate subject, in the order of the certificate. */
export type Subject = readonly (readonly [type: string, value: string])[];

const ATTRIBUTE = /(CN|OU|O|L|ST|C|DC)=(?![ #])((?:[^,+"\\<>;]|\\[,+"\\<>;])+)(?<! )(?:,(?!$)|$)/gy;

/** Parses an RFC 2253 name. Null unless MongoDB would print the resulting subject as exactly this text. */
export function parseSubject(text: string): Subject | null {
  if (!/^[ -~]{1,1024}$/.test(text)) return null;
  const parts = [...text.matchAll(ATTRIBUTE)];
  if (parts.map(([whole]) => whole).join('') !== text) return null;
  return parts.map(([, type = '', value = '']) => [type, value.replace(/\\(.)/g, '$1')] as const).reverse();
}
