/* Builds a YAML tree from libyaml's events. libyaml's own loader has no limits,
 * needs quadratic time for deep nesting, and cannot tell "!!str 1" from "1". */
#include "yaml_tree.h"

#include <string.h>
#include <yaml.h>

#define AT "config file line %zu: "

struct tree_size {
    size_t values;
    size_t bytes;
};

struct anchor {
    const char *name;
    const struct tree_node *node;
    struct tree_size size;
};

/* A node whose end has not been reached yet. */
struct frame {
    struct tree_node *node;
    struct tree_entry **tail;
    const struct tree_node *key; /* waiting for its value */
    const char *anchor;
    struct tree_size before;
};

struct builder {
    struct tree *tree;
    struct errmsg *msg;
    struct tree_size size;
    struct frame stack[TREE_MAX_DEPTH + 1];
    size_t depth;
    struct anchor anchors[TREE_MAX_ANCHORS];
    size_t n_anchors;
};

static const char *keep_text(struct builder *b, const yaml_char_t *text)
{
    if (text == NULL)
        return NULL;
    return arena_strdup(&b->tree->arena, (const char *)text);
}

static int count_size(struct builder *b, struct tree_size more, size_t line)
{
    b->size.values += more.values;
    b->size.bytes += more.bytes;
    if (b->size.values > TREE_MAX_VALUES ||
        b->size.bytes > (size_t)TREE_MAX_TEXT_MIB << 20)
        return err_set(b->msg, ERR_INVALID,
                       AT "the file exceeds the limit of %d values or %d MiB "
                          "when its aliases are expanded",
                       line, TREE_MAX_VALUES, TREE_MAX_TEXT_MIB);
    return 0;
}

static struct tree_entry **insert_entry(struct builder *b,
                                        struct tree_entry **at,
                                        struct tree_entry entry)
{
    entry.next = *at;
    *at = arena_dup(&b->tree->arena, &entry, sizeof(entry));
    return &(*at)->next;
}

static int merge_map(struct builder *b, struct frame *frame,
                     const struct tree_node *map)
{
    struct tree_entry **at = frame->tail;

    if (map->type != TREE_MAP)
        return err_set(b->msg, ERR_INVALID,
                       AT "\"<<\" needs a section or a list of sections",
                       frame->key->line);
    for (const struct tree_entry *e = map->entries; e != NULL; e = e->next)
        at = insert_entry(b, at,
                          (struct tree_entry){e->key, e->value, true, NULL});
    return 0;
}

/* Applies the value of a "<<" key. Each map of a list is inserted before the
 * previous one. The last entry for a key wins, so the list's first map takes
 * precedence. */
static int merge_value(struct builder *b, struct frame *frame,
                       const struct tree_node *value)
{
    int err = 0;

    if (value->type != TREE_LIST)
        return merge_map(b, frame, value);
    for (const struct tree_entry *e = value->entries; e != NULL && err == 0;
         e = e->next)
        err = merge_map(b, frame, e->value);
    return err;
}

/* Adds a complete node to its parent. */
static int attach_node(struct builder *b, const struct tree_node *node)
{
    struct frame *parent;
    int err = 0;

    if (b->depth == 0) {
        b->tree->root = node;
        return 0;
    }
    parent = &b->stack[b->depth - 1];
    if (parent->node->type == TREE_MAP && parent->key == NULL) {
        parent->key = node;
        return 0;
    }
    if (parent->key != NULL && parent->key->plain &&
        strcmp(parent->key->text, "<<") == 0)
        err = merge_value(b, parent, node);
    else
        (void)insert_entry(b, parent->tail,
                           (struct tree_entry){parent->key, node, false, NULL});
    while (*parent->tail != NULL)
        parent->tail = &(*parent->tail)->next;
    parent->key = NULL;
    return err;
}

static int begin_node(struct builder *b, struct tree_node node,
                      const yaml_char_t *anchor)
{
    struct tree_node *copy = arena_dup(&b->tree->arena, &node, sizeof(node));

    if (node.type != TREE_SCALAR && b->depth == TREE_MAX_DEPTH)
        return err_set(b->msg, ERR_INVALID,
                       AT "nesting exceeds the limit of %d levels", node.line,
                       TREE_MAX_DEPTH);
    b->stack[b->depth++] = (struct frame){copy, &copy->entries, NULL,
                                          keep_text(b, anchor), b->size};
    return count_size(b, (struct tree_size){1, strlen(node.text)}, node.line);
}

/* An anchor is defined only when its node is complete, so an alias cannot refer
 * to an enclosing node and the tree has no cycles. */
static int end_node(struct builder *b)
{
    const struct frame *frame = &b->stack[--b->depth];
    struct tree_size size = {b->size.values - frame->before.values,
                             b->size.bytes - frame->before.bytes};

    if (frame->anchor != NULL && b->n_anchors == TREE_MAX_ANCHORS)
        return err_set(b->msg, ERR_INVALID,
                       AT "the file exceeds the limit of %d anchors",
                       frame->node->line, TREE_MAX_ANCHORS);
    if (frame->anchor != NULL)
        b->anchors[b->n_anchors++] =
            (struct anchor){frame->anchor, frame->node, size};
    return attach_node(b, frame->node);
}

static int add_alias(struct builder *b, const char *name, size_t line)
{
    for (size_t i = b->n_anchors; i-- > 0;) {
        if (strcmp(b->anchors[i].name, name) != 0)
            continue;
        if (count_size(b, b->anchors[i].size, line) < 0)
            return ERR_INVALID;
        return attach_node(b, b->anchors[i].node);
    }
    return err_set(b->msg, ERR_INVALID,
                   AT "the alias refers to no earlier anchor; put a value that "
                      "starts with * in quotes",
                   line);
}

static int add_scalar(struct builder *b, const yaml_event_t *event,
                      struct tree_node node)
{
    node.text = keep_text(b, event->data.scalar.value);
    node.tag = keep_text(b, event->data.scalar.tag);
    node.plain = event->data.scalar.style == YAML_PLAIN_SCALAR_STYLE;
    if (strlen(node.text) != event->data.scalar.length)
        return err_set(b->msg, ERR_INVALID,
                       AT "the value contains a NUL character", node.line);
    if (begin_node(b, node, event->data.scalar.anchor) < 0)
        return ERR_INVALID;
    return end_node(b);
}

static int add_event(struct builder *b, const yaml_event_t *event)
{
    struct tree_node node = {.line = event->start_mark.line + 1, .text = ""};

    switch (event->type) {
    case YAML_SCALAR_EVENT:
        return add_scalar(b, event, node);
    case YAML_ALIAS_EVENT:
        return add_alias(b, (const char *)event->data.alias.anchor, node.line);
    case YAML_SEQUENCE_START_EVENT:
        node.type = TREE_LIST;
        return begin_node(b, node, event->data.sequence_start.anchor);
    case YAML_MAPPING_START_EVENT:
        node.type = TREE_MAP;
        return begin_node(b, node, event->data.mapping_start.anchor);
    case YAML_SEQUENCE_END_EVENT:
    case YAML_MAPPING_END_EVENT:
        return b->depth > 0 ? end_node(b) : 0;
    default:
        return 0;
    }
}

static size_t count_pattern(struct bytes text, const char *pattern, size_t len)
{
    size_t n = 0;

    for (size_t i = 0; i + len <= text.len; i++)
        n += memcmp(text.data + i, pattern, len) == 0;
    return n;
}

/* libyaml's messages rarely name the character that caused the error. */
static const char *syntax_advice(struct bytes text)
{
    if (count_pattern(text, "```", 3) > 0)
        return "remove the Markdown fences (```)";
    if (count_pattern(text, "\n\t", 2) > 0)
        return "indent with spaces, not tabs";
    if (count_pattern(text, ":\xc2\xa0", 3) +
            count_pattern(text, "\n\xc2\xa0", 3) >
        0)
        return "replace the non-breaking spaces (U+00A0) with ordinary spaces";
    return "check the indentation, quotes and brackets, and put a space after "
           "each key's colon";
}

static int syntax_error(const yaml_parser_t *parser, struct bytes text,
                        struct errmsg *msg)
{
    const char *problem = parser->problem != NULL ? parser->problem : "error";

    /* libyaml reports an encoding error by its offset, not by its line. */
    if (parser->error == YAML_READER_ERROR) {
        if (parser->problem_offset < text.len)
            text.len = parser->problem_offset;
        return err_set(msg, ERR_INVALID, AT "%s; save the file as UTF-8 text",
                       count_pattern(text, "\n", 1) + 1, problem);
    }
    /* An unclosed quote or bracket is detected on a later line, so the message
     * also names the line where the construct began. */
    if (parser->context != NULL &&
        parser->context_mark.line != parser->problem_mark.line)
        return err_set(msg, ERR_INVALID, AT "%s (%s at line %zu); %s",
                       parser->problem_mark.line + 1, problem, parser->context,
                       parser->context_mark.line + 1, syntax_advice(text));
    return err_set(msg, ERR_INVALID, AT "%s; %s", parser->problem_mark.line + 1,
                   problem, syntax_advice(text));
}

/* Returns the line of a second document that is a map, or of a syntax error at
 * its start; otherwise 0. Neither is an error, because etcd ignores everything
 * after the first document. */
static size_t find_extra_document(yaml_parser_t *parser)
{
    yaml_event_t event;
    size_t line = 0;

    /* Reads two events: the start of the next document, and its root. */
    for (int i = 0; i < 2; i++) {
        if (!yaml_parser_parse(parser, &event))
            return parser->problem_mark.line + 1;
        if (event.type == YAML_MAPPING_START_EVENT)
            line = event.start_mark.line + 1;
        yaml_event_delete(&event);
    }
    return line;
}

int tree_parse(struct tree *tree, struct bytes text, struct errmsg *msg)
{
    struct builder b = {.tree = tree, .msg = msg};
    yaml_parser_t parser;
    yaml_event_t event;
    bool done = text.len == 0;
    int err = 0;

    *tree = (struct tree){0};
    /* The directives are limited here, because libyaml compares each with all
     * others before it returns the document's first event. The second pattern
     * is the UTF-16 form. */
    if (count_pattern(text, "%TAG", 4) + count_pattern(text, "%\0T\0A\0G", 7) >
        TREE_MAX_TAG_DIRECTIVES)
        return err_set(msg, ERR_INVALID,
                       "config file exceeds the limit of %d %%TAG directives",
                       TREE_MAX_TAG_DIRECTIVES);
    if (done)
        return 0;
    if (!yaml_parser_initialize(&parser))
        return err_set(msg, ERR_NOMEM, "out of memory");
    yaml_parser_set_input_string(&parser, text.data, text.len);
    while (err == 0 && !done) {
        if (!yaml_parser_parse(&parser, &event)) {
            err = syntax_error(&parser, text, msg);
            break;
        }
        done = event.type == YAML_DOCUMENT_END_EVENT ||
               event.type == YAML_STREAM_END_EVENT;
        err = add_event(&b, &event);
        yaml_event_delete(&event);
    }
    if (err == 0)
        tree->extra_line = find_extra_document(&parser);
    yaml_parser_delete(&parser);
    return err;
}
