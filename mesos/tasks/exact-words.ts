/** Words that reach a container as they are: nodes put variables in the place of `$(NAME)`, and Mesos does not. Pure. */

/** `$$` stands for one `$`, and keeps what follows from being a name. */
export function exactly(text: string): string {
  return text.replace(/\$(?=[$(])/g, '$$$$');
}
