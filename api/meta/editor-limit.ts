/**
 * The request header by which a caller gives up every permission that the role `edit` lacks in the namespace that the
 * header names. It needs no permission, because it can only take some away. An older API server refuses any unknown
 * header that starts with `Impersonate-`, so it never ignores this one.
 */
export const editorLimitHeader = 'impersonate-editor-of';
