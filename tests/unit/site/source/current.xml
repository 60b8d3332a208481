<?xml version="1.0" encoding="utf-8"?>
<!-- Cut to what the tests ask: versions, days and terms as the list had them on 2026-09-17; the sums are none of drupal.org's. -->
<project xmlns:dc="http://purl.org/dc/elements/1.1/">
<title>Drupal core</title>
<short_name>drupal</short_name>
<dc:creator>drupal</dc:creator>
<type>project_core</type>
<supported_branches>10.6.,11.3.,11.4.,12.0.</supported_branches>
<project_status>published</project_status>
<link>https://www.drupal.org/project/drupal</link>
<terms><term><name>Projects</name><value>Drupal core</value></term></terms>
<releases>
<release>
<name>drupal 12.0.0-alpha1</name>
<version>12.0.0-alpha1</version>
<tag>12.0.0-alpha1</tag>
<status>published</status>
<release_link>https://www.drupal.org/project/drupal/releases/12.0.0-alpha1</release_link>
<download_link>https://ftp.drupal.org/files/projects/drupal-12.0.0-alpha1.tar.gz</download_link>
<date>1788364800</date>
<mdhash>6156720ad5f46af4002e3559d21c2e29</mdhash>
<filesize>23111628</filesize>
<files><file><url>https://ftp.drupal.org/files/projects/drupal-12.0.0-alpha1.tar.gz</url><archive_type>tar.gz</archive_type><md5>6156720ad5f46af4002e3559d21c2e29</md5><size>23111628</size><filedate>1788364800</filedate></file></files>
<terms><term><name>Release type</name><value>Bug fixes</value></term><term><name>Release type</name><value>New features</value></term></terms>
<security covered="1">Covered by Drupal's security advisory policy</security>
</release>
<release>
<name>drupal 11.4.7</name>
<version>11.4.7</version>
<tag>11.4.7</tag>
<status>published</status>
<release_link>https://www.drupal.org/project/drupal/releases/11.4.7</release_link>
<download_link>https://ftp.drupal.org/files/projects/drupal-11.4.7.tar.gz</download_link>
<date>1789574400</date>
<mdhash>ac88bf6c97abbd9540f4ceaa29f7f901</mdhash>
<filesize>23111628</filesize>
<files><file><url>https://ftp.drupal.org/files/projects/drupal-11.4.7.tar.gz</url><archive_type>tar.gz</archive_type><md5>ac88bf6c97abbd9540f4ceaa29f7f901</md5><size>23111628</size><filedate>1789574400</filedate></file></files>
<terms><term><name>Release type</name><value>Security update</value></term></terms>
<security covered="1">Covered by Drupal's security advisory policy</security>
</release>
<release>
<name>drupal 11.4.6</name>
<version>11.4.6</version>
<tag>11.4.6</tag>
<status>published</status>
<release_link>https://www.drupal.org/project/drupal/releases/11.4.6</release_link>
<download_link>https://ftp.drupal.org/files/projects/drupal-11.4.6.tar.gz</download_link>
<date>1788451200</date>
<mdhash>85169d525933295b044ee9c6aaf6a86a</mdhash>
<filesize>23111628</filesize>
<files><file><url>https://ftp.drupal.org/files/projects/drupal-11.4.6.tar.gz</url><archive_type>tar.gz</archive_type><md5>85169d525933295b044ee9c6aaf6a86a</md5><size>23111628</size><filedate>1788451200</filedate></file></files>
<terms><term><name>Release type</name><value>Insecure</value></term><term><name>Release type</name><value>Bug fixes</value></term></terms>
<security covered="1">Covered by Drupal's security advisory policy</security>
</release>
<release>
<name>drupal 11.4.5</name>
<version>11.4.5</version>
<tag>11.4.5</tag>
<status>published</status>
<release_link>https://www.drupal.org/project/drupal/releases/11.4.5</release_link>
<download_link>https://ftp.drupal.org/files/projects/drupal-11.4.5.tar.gz</download_link>
<date>1786032000</date>
<mdhash>2540ba23fd96347aa2878c6f4202f663</mdhash>
<filesize>23111628</filesize>
<files><file><url>https://ftp.drupal.org/files/projects/drupal-11.4.5.tar.gz</url><archive_type>tar.gz</archive_type><md5>2540ba23fd96347aa2878c6f4202f663</md5><size>23111628</size><filedate>1786032000</filedate></file></files>
<terms><term><name>Release type</name><value>Bug fixes</value></term><term><name>Release type</name><value>Insecure</value></term></terms>
<security covered="1">Covered by Drupal's security advisory policy</security>
</release>
<release>
<name>drupal 11.4.4</name>
<version>11.4.4</version>
<tag>11.4.4</tag>
<status>published</status>
<release_link>https://www.drupal.org/project/drupal/releases/11.4.4</release_link>
<download_link>https://ftp.drupal.org/files/projects/drupal-11.4.4.tar.gz</download_link>
<date>1784131200</date>
<mdhash>da76268fc930ccaf8b17767e5e09c5ec</mdhash>
<filesize>23111628</filesize>
<files><file><url>https://ftp.drupal.org/files/projects/drupal-11.4.4.tar.gz</url><archive_type>tar.gz</archive_type><md5>da76268fc930ccaf8b17767e5e09c5ec</md5><size>23111628</size><filedate>1784131200</filedate></file></files>
<terms><term><name>Release type</name><value>Security update</value></term><term><name>Release type</name><value>Insecure</value></term></terms>
<security covered="1">Covered by Drupal's security advisory policy</security>
</release>
<release>
<name>drupal 11.4.0-rc2</name>
<version>11.4.0-rc2</version>
<tag>11.4.0-rc2</tag>
<status>published</status>
<release_link>https://www.drupal.org/project/drupal/releases/11.4.0-rc2</release_link>
<download_link>https://ftp.drupal.org/files/projects/drupal-11.4.0-rc2.tar.gz</download_link>
<date>1781712000</date>
<mdhash>55c0cd24092bf751c55db77b4166c7d0</mdhash>
<filesize>23111628</filesize>
<files><file><url>https://ftp.drupal.org/files/projects/drupal-11.4.0-rc2.tar.gz</url><archive_type>tar.gz</archive_type><md5>55c0cd24092bf751c55db77b4166c7d0</md5><size>23111628</size><filedate>1781712000</filedate></file></files>
<terms><term><name>Release type</name><value>Security update</value></term><term><name>Release type</name><value>Insecure</value></term></terms>
<security covered="1">Covered by Drupal's security advisory policy</security>
</release>
<release>
<name>drupal 11.3.17</name>
<version>11.3.17</version>
<tag>11.3.17</tag>
<status>published</status>
<release_link>https://www.drupal.org/project/drupal/releases/11.3.17</release_link>
<download_link>https://ftp.drupal.org/files/projects/drupal-11.3.17.tar.gz</download_link>
<date>1789574400</date>
<mdhash>6155016fc28c63d02555cf5b297ea274</mdhash>
<filesize>23111628</filesize>
<files><file><url>https://ftp.drupal.org/files/projects/drupal-11.3.17.tar.gz</url><archive_type>tar.gz</archive_type><md5>6155016fc28c63d02555cf5b297ea274</md5><size>23111628</size><filedate>1789574400</filedate></file></files>
<terms><term><name>Release type</name><value>Security update</value></term></terms>
<security covered="1">Covered by Drupal's security advisory policy</security>
</release>
<release>
<name>drupal 11.3.16</name>
<version>11.3.16</version>
<tag>11.3.16</tag>
<status>published</status>
<release_link>https://www.drupal.org/project/drupal/releases/11.3.16</release_link>
<download_link>https://ftp.drupal.org/files/projects/drupal-11.3.16.tar.gz</download_link>
<date>1786032000</date>
<mdhash>651b40bec0e4597738395cbf105c4db9</mdhash>
<filesize>23111628</filesize>
<files><file><url>https://ftp.drupal.org/files/projects/drupal-11.3.16.tar.gz</url><archive_type>tar.gz</archive_type><md5>651b40bec0e4597738395cbf105c4db9</md5><size>23111628</size><filedate>1786032000</filedate></file></files>
<terms><term><name>Release type</name><value>Bug fixes</value></term><term><name>Release type</name><value>Insecure</value></term></terms>
<security covered="1">Covered by Drupal's security advisory policy</security>
</release>
<release>
<name>drupal 10.6.17</name>
<version>10.6.17</version>
<tag>10.6.17</tag>
<status>published</status>
<release_link>https://www.drupal.org/project/drupal/releases/10.6.17</release_link>
<download_link>https://ftp.drupal.org/files/projects/drupal-10.6.17.tar.gz</download_link>
<date>1789574400</date>
<mdhash>b7559893d962eb82a0aef62e36a8d420</mdhash>
<filesize>23111628</filesize>
<files><file><url>https://ftp.drupal.org/files/projects/drupal-10.6.17.tar.gz</url><archive_type>tar.gz</archive_type><md5>b7559893d962eb82a0aef62e36a8d420</md5><size>23111628</size><filedate>1789574400</filedate></file></files>
<terms><term><name>Release type</name><value>Security update</value></term></terms>
<security covered="1">Covered by Drupal's security advisory policy</security>
</release>
<release>
<name>drupal 10.6.15</name>
<version>10.6.15</version>
<tag>10.6.15</tag>
<status>published</status>
<release_link>https://www.drupal.org/project/drupal/releases/10.6.15</release_link>
<download_link>https://ftp.drupal.org/files/projects/drupal-10.6.15.tar.gz</download_link>
<date>1786032000</date>
<mdhash>c071df7ca57909615cbd3597b55108b3</mdhash>
<filesize>23111628</filesize>
<files><file><url>https://ftp.drupal.org/files/projects/drupal-10.6.15.tar.gz</url><archive_type>tar.gz</archive_type><md5>c071df7ca57909615cbd3597b55108b3</md5><size>23111628</size><filedate>1786032000</filedate></file></files>
<terms><term><name>Release type</name><value>Bug fixes</value></term><term><name>Release type</name><value>Insecure</value></term></terms>
<security covered="1">Covered by Drupal's security advisory policy</security>
</release>
<release>
<name>drupal 10.5.12</name>
<version>10.5.12</version>
<tag>10.5.12</tag>
<status>published</status>
<release_link>https://www.drupal.org/project/drupal/releases/10.5.12</release_link>
<download_link>https://ftp.drupal.org/files/projects/drupal-10.5.12.tar.gz</download_link>
<date>1780502400</date>
<mdhash>89676e1b7c1f3c9dd4717d823987586b</mdhash>
<filesize>23111628</filesize>
<files><file><url>https://ftp.drupal.org/files/projects/drupal-10.5.12.tar.gz</url><archive_type>tar.gz</archive_type><md5>89676e1b7c1f3c9dd4717d823987586b</md5><size>23111628</size><filedate>1780502400</filedate></file></files>
<terms><term><name>Release type</name><value>Bug fixes</value></term></terms>
<security covered="1">Covered by Drupal's security advisory policy</security>
</release>
<release>
<name>drupal 10.5.4</name>
<version>10.5.4</version>
<tag>10.5.4</tag>
<status>published</status>
<release_link>https://www.drupal.org/project/drupal/releases/10.5.4</release_link>
<download_link>https://ftp.drupal.org/files/projects/drupal-10.5.4.tar.gz</download_link>
<date>1759939200</date>
<mdhash>be29f4581463e3ec8efcc94854c5ee79</mdhash>
<filesize>23111628</filesize>
<files><file><url>https://ftp.drupal.org/files/projects/drupal-10.5.4.tar.gz</url><archive_type>tar.gz</archive_type><md5>be29f4581463e3ec8efcc94854c5ee79</md5><size>23111628</size><filedate>1759939200</filedate></file></files>
<terms><term><name>Release type</name><value>Bug fixes</value></term><term><name>Release type</name><value>Insecure</value></term></terms>
<security covered="1">Covered by Drupal's security advisory policy</security>
</release>
</releases>
</project>
