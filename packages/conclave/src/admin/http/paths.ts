/** The path of a request, without the prefix that a framework may have left there. */
import { badOption } from '@conclave/runtime'

/** Checks the option `basePath`. Returns it without a slash at its end. */
export function basePathOption(value: unknown): string {
  if (value === undefined || value === '' || value === '/') return ''
  if (typeof value === 'string' && /^(\/[^/?#\s]+)+\/?$/.test(value))
    return value.replace(/\/$/, '')
  throw badOption('basePath', value, "expected a path like '/conclave'")
}

/** Returns the path of a URL, without the query. */
export function pathOf(url = '/'): string {
  return url.split(/[?#]/, 1)[0] ?? '/'
}

/**
 * Returns the path of a route. The base path may be there or not: Express removes the path that it has mounted
 * a handler at, Fastify and Koa do not.
 */
export function routePath(path: string, basePath: string): string {
  const isBelow = path === basePath || path.startsWith(`${basePath}/`)
  const rest = isBelow ? path.slice(basePath.length) : path
  return rest.length > 1 && rest.endsWith('/') ? rest.slice(0, -1) : rest
}
