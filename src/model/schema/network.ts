import { z } from 'zod';

/** Longest DNS label; member host names and Kubernetes Services are labels. */
export const MAX_LABEL_LENGTH = 63;
/** Longest DNS name (RFC 1123) and so the longest object name. */
export const MAX_NAME_LENGTH = 253;

/** Whether the text is one DNS label of lower-case letters, digits and dashes (RFC 1123). */
export function isDnsLabel(text: string): boolean {
  return text.length <= MAX_LABEL_LENGTH && /^[a-z0-9]([-a-z0-9]*[a-z0-9])?$/.test(text);
}

/** Whether the text is a DNS name: labels joined by dots, at most 253 characters (RFC 1123). */
export function isDnsName(text: string): boolean {
  return text.length > 0 && text.length <= MAX_NAME_LENGTH && text.split('.').every(isDnsLabel);
}

const [ipv4, ipv6, range] = [z.ipv4(), z.ipv6(), z.union([z.cidrv4(), z.cidrv6()])];

/** Whether the text is an IPv4 address in dotted form. */
export const isIpv4 = (text: string): boolean => ipv4.safeParse(text).success;

/** Whether the text is an IPv6 address, with or without brackets; zones are not accepted. */
export const isIpv6 = (text: string): boolean => ipv6.safeParse(text.replace(/^\[(.*)\]$/, '$1')).success;

/** Whether the text is an IP address literal of either family. */
export const isIpLiteral = (text: string): boolean => isIpv4(text) || isIpv6(text);

/** Whether the text is an address range such as 10.0.0.0/8 or 2001:db8::/32. */
export const isCidr = (text: string): boolean =>
  // Zod accepts a fraction as the length of an IPv6 prefix, and refuses the leading zeros that a stored range may have.
  /\/\d{1,3}$/.test(text) && range.safeParse(text.replace(/\/0{1,2}(?=\d)/, '/')).success;

/** Whether an IPv4 range is written as one host's address with its netmask, as `ip address` prints it. */
export function hasHostBits(cidr: string): boolean {
  const [address = '', prefix] = cidr.split('/');
  if (!isCidr(cidr) || !isIpv4(address)) return false;
  return (
    address.split('.').reduce((sum, part) => sum * 256 + Number(part), 0) % 2 ** (32 - Number(prefix)) !== 0
  );
}

/** Whether the range is everybody. */
export const isWholeInternet = (cidr: string): boolean => /\/0+$/.test(cidr);

const LOOPBACK = new Set(['localhost', '127.0.0.1', '::1', '[::1]']);

/** Whether the name only leads back to the same machine. */
export const isLoopback = (host: string): boolean => LOOPBACK.has(host.toLowerCase());

/**
 * What is wrong with a name under which members are advertised to each other and to clients, or nothing.
 * IP addresses change under a member and leave it out of its own set configuration, so only names are
 * accepted; loopback is for a single machine and therefore allowed.
 */
export function advertisedHostProblem(host: string): string | undefined {
  if (isLoopback(host)) return undefined;
  if (isIpLiteral(host)) {
    return 'is an IP address; use a DNS name, because members advertise it and IP addresses can change';
  }
  if (!isDnsName(host.toLowerCase())) {
    return 'must be a DNS name of letters, digits, dashes and dots, such as "db1.example.com"';
  }
  return undefined;
}
