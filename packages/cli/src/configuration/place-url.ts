/** Recognises the URL of a bucket or a database, and hides a database's password. Has no imports, so that help starts quickly. */

/** Its login reaches to the last @ of the text, because a password can have spaces. */
const databaseUrl = /(postgres(?:ql)?:\/\/)(.*@)?(\S*?)(?=;?(?:\s|$))/gis

/** Returns true for the URL of a bucket, a folder or a database. */
export function isPlaceUrl(text: string): boolean {
  return /^\s*(s3|gs|az|file):\//i.test(text) || isDatabaseUrl(text)
}

export function isDatabaseUrl(text: string): boolean {
  return /^\s*postgres(ql)?:\/\//i.test(text)
}

/** Shortens a database's URL within a text to its host and database, or to its scheme if those may be part of the password. */
export function withoutPassword(text: string): string {
  return text.replace(databaseUrl, (_, scheme: string, login: string | undefined, rest: string) => {
    const place = rest.replace(/[?#&].*/, '')
    const hasAtInSetting = /[?#]|&\w+=/.test(login ?? '')
    // An env file cuts `user:pass#word@host` off at the #.
    const hasTextAsPort = /^[^/[]*:\d*[^\d,/]/.test(place)
    return scheme + (hasAtInSetting || hasTextAsPort ? '…' : place)
  })
}

/**
 * Removes from a message the passwords of the database URLs among `args`. It looks for their text, and not for URLs, because
 * one that was taken for a file appears as a path, or in part.
 */
export function withoutPasswordsOf(args: readonly string[], text: string): string {
  const secrets = args.flatMap((arg) => {
    const [, rest = ''] = /postgres(?:ql)?:\/\/(.*)/is.exec(arg) ?? []
    return [/^[^:]*:.*@/s, /[?&](?:ssl)?password=[^&]+/gi].flatMap((one) => rest.match(one) ?? [])
  })
  return secrets
    .flatMap((one) => [one, one.replace(/\/+/g, '/'), JSON.stringify(one).slice(1, -1)])
    .sort((a, b) => b.length - a.length)
    .reduce((rest, one) => rest.replaceAll(one, one.endsWith('@') ? '' : '…'), text)
}
