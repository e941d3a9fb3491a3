/** Headers sent with every response. */

/** Inline scripts are never allowed, and style elements only with the page's nonce. */
export const contentSecurityPolicy = (styleNonce?: string): string =>
  [
    "default-src 'none'",
    "script-src 'self'",
    `style-src 'self'${styleNonce === undefined ? '' : ` 'nonce-${styleNonce}'`}`,
    "img-src 'self' data:",
    "font-src 'self'",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'self'",
    "frame-ancestors 'none'",
  ].join('; ');

const HEADERS = {
  'content-security-policy': contentSecurityPolicy(),
  'cross-origin-opener-policy': 'same-origin',
  'cross-origin-resource-policy': 'same-origin',
  'referrer-policy': 'no-referrer',
  'x-content-type-options': 'nosniff',
  'x-frame-options': 'DENY',
};

/** HSTS covers all ports of a host name, so it is sent only when the console is on the standard HTTPS port. */
export function securityHeaders(consoleUrl = ''): Map<string, string> {
  const headers = new Map(Object.entries(HEADERS));
  if (/^https:\/\/[^:]+$/.test(consoleUrl)) headers.set('strict-transport-security', 'max-age=31536000');
  return headers;
}
