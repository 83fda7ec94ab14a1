// Every file in console/ needs an array and an entry in the table.
#include "asset.h"

static const unsigned char css_base_css[] = {
#embed "console/css/base.css"
};
static const unsigned char css_controls_css[] = {
#embed "console/css/controls.css"
};
static const unsigned char css_data_css[] = {
#embed "console/css/data.css"
};
static const unsigned char css_layout_css[] = {
#embed "console/css/layout.css"
};
static const unsigned char index_html[] = {
#embed "console/index.html"
};
static const unsigned char lib_api_js[] = {
#embed "console/lib/api.js"
};
static const unsigned char lib_bytes_js[] = {
#embed "console/lib/bytes.js"
};
static const unsigned char lib_dom_js[] = {
#embed "console/lib/dom.js"
};
static const unsigned char lib_format_js[] = {
#embed "console/lib/format.js"
};
static const unsigned char lib_json_js[] = {
#embed "console/lib/json.js"
};
static const unsigned char lib_resource_js[] = {
#embed "console/lib/resource.js"
};
static const unsigned char lib_router_js[] = {
#embed "console/lib/router.js"
};
static const unsigned char lib_session_js[] = {
#embed "console/lib/session.js"
};
static const unsigned char lib_tail_js[] = {
#embed "console/lib/tail.js"
};
static const unsigned char lib_text_js[] = {
#embed "console/lib/text.js"
};
static const unsigned char lib_view_js[] = {
#embed "console/lib/view.js"
};
static const unsigned char logo_svg[] = {
#embed "console/logo.svg"
};
static const unsigned char main_js[] = {
#embed "console/main.js"
};
static const unsigned char pages_brokers_js[] = {
#embed "console/pages/brokers.js"
};
static const unsigned char pages_clients_js[] = {
#embed "console/pages/clients.js"
};
static const unsigned char pages_dead_letters_js[] = {
#embed "console/pages/dead-letters.js"
};
static const unsigned char pages_group_dialogs_js[] = {
#embed "console/pages/group-dialogs.js"
};
static const unsigned char pages_group_js[] = {
#embed "console/pages/group.js"
};
static const unsigned char pages_queue_dialogs_js[] = {
#embed "console/pages/queue-dialogs.js"
};
static const unsigned char pages_queues_js[] = {
#embed "console/pages/queues.js"
};
static const unsigned char pages_groups_js[] = {
#embed "console/pages/groups.js"
};
static const unsigned char pages_healing_js[] = {
#embed "console/pages/healing.js"
};
static const unsigned char pages_login_js[] = {
#embed "console/pages/login.js"
};
static const unsigned char pages_operations_js[] = {
#embed "console/pages/operations.js"
};
static const unsigned char pages_overview_js[] = {
#embed "console/pages/overview.js"
};
static const unsigned char pages_record_download_js[] = {
#embed "console/pages/record-download.js"
};
static const unsigned char pages_record_table_js[] = {
#embed "console/pages/record-table.js"
};
static const unsigned char pages_records_js[] = {
#embed "console/pages/records.js"
};
static const unsigned char pages_schemas_js[] = {
#embed "console/pages/schemas.js"
};
static const unsigned char pages_security_dialogs_js[] = {
#embed "console/pages/security-dialogs.js"
};
static const unsigned char pages_security_js[] = {
#embed "console/pages/security.js"
};
static const unsigned char pages_tasks_js[] = {
#embed "console/pages/tasks.js"
};
static const unsigned char pages_topic_dialogs_js[] = {
#embed "console/pages/topic-dialogs.js"
};
static const unsigned char pages_topic_js[] = {
#embed "console/pages/topic.js"
};
static const unsigned char pages_topics_js[] = {
#embed "console/pages/topics.js"
};
static const unsigned char pages_znodes_js[] = {
#embed "console/pages/znodes.js"
};
static const unsigned char theme_js[] = {
#embed "console/theme.js"
};
static const unsigned char ui_chart_js[] = {
#embed "console/ui/chart.js"
};
static const unsigned char ui_configs_js[] = {
#embed "console/ui/configs.js"
};
static const unsigned char ui_dialog_js[] = {
#embed "console/ui/dialog.js"
};
static const unsigned char ui_download_js[] = {
#embed "console/ui/download.js"
};
static const unsigned char ui_forms_js[] = {
#embed "console/ui/forms.js"
};
static const unsigned char ui_icons_js[] = {
#embed "console/ui/icons.js"
};
static const unsigned char ui_payload_js[] = {
#embed "console/ui/payload.js"
};
static const unsigned char ui_shell_js[] = {
#embed "console/ui/shell.js"
};
static const unsigned char ui_states_js[] = {
#embed "console/ui/states.js"
};
static const unsigned char ui_table_js[] = {
#embed "console/ui/table.js"
};
static const unsigned char ui_tabs_js[] = {
#embed "console/ui/tabs.js"
};
static const unsigned char ui_traffic_js[] = {
#embed "console/ui/traffic.js"
};
static const unsigned char ui_widgets_js[] = {
#embed "console/ui/widgets.js"
};

static const nt_asset assets[] = {
    ASSET("css/base.css", css_base_css),
    ASSET("css/controls.css", css_controls_css),
    ASSET("css/data.css", css_data_css),
    ASSET("css/layout.css", css_layout_css),
    ASSET("index.html", index_html),
    ASSET("lib/api.js", lib_api_js),
    ASSET("lib/bytes.js", lib_bytes_js),
    ASSET("lib/dom.js", lib_dom_js),
    ASSET("lib/format.js", lib_format_js),
    ASSET("lib/json.js", lib_json_js),
    ASSET("lib/resource.js", lib_resource_js),
    ASSET("lib/router.js", lib_router_js),
    ASSET("lib/session.js", lib_session_js),
    ASSET("lib/tail.js", lib_tail_js),
    ASSET("lib/text.js", lib_text_js),
    ASSET("lib/view.js", lib_view_js),
    ASSET("logo.svg", logo_svg),
    ASSET("main.js", main_js),
    ASSET("pages/brokers.js", pages_brokers_js),
    ASSET("pages/clients.js", pages_clients_js),
    ASSET("pages/dead-letters.js", pages_dead_letters_js),
    ASSET("pages/group-dialogs.js", pages_group_dialogs_js),
    ASSET("pages/group.js", pages_group_js),
    ASSET("pages/groups.js", pages_groups_js),
    ASSET("pages/queue-dialogs.js", pages_queue_dialogs_js),
    ASSET("pages/queues.js", pages_queues_js),
    ASSET("pages/healing.js", pages_healing_js),
    ASSET("pages/login.js", pages_login_js),
    ASSET("pages/operations.js", pages_operations_js),
    ASSET("pages/overview.js", pages_overview_js),
    ASSET("pages/record-download.js", pages_record_download_js),
    ASSET("pages/record-table.js", pages_record_table_js),
    ASSET("pages/records.js", pages_records_js),
    ASSET("pages/schemas.js", pages_schemas_js),
    ASSET("pages/security-dialogs.js", pages_security_dialogs_js),
    ASSET("pages/security.js", pages_security_js),
    ASSET("pages/tasks.js", pages_tasks_js),
    ASSET("pages/topic-dialogs.js", pages_topic_dialogs_js),
    ASSET("pages/topic.js", pages_topic_js),
    ASSET("pages/topics.js", pages_topics_js),
    ASSET("pages/znodes.js", pages_znodes_js),
    ASSET("theme.js", theme_js),
    ASSET("ui/chart.js", ui_chart_js),
    ASSET("ui/configs.js", ui_configs_js),
    ASSET("ui/dialog.js", ui_dialog_js),
    ASSET("ui/download.js", ui_download_js),
    ASSET("ui/forms.js", ui_forms_js),
    ASSET("ui/icons.js", ui_icons_js),
    ASSET("ui/payload.js", ui_payload_js),
    ASSET("ui/shell.js", ui_shell_js),
    ASSET("ui/states.js", ui_states_js),
    ASSET("ui/table.js", ui_table_js),
    ASSET("ui/tabs.js", ui_tabs_js),
    ASSET("ui/traffic.js", ui_traffic_js),
    ASSET("ui/widgets.js", ui_widgets_js),
};

const nt_asset *nt_console_asset(size_t index) { return ASSET_AT(assets, index); }
