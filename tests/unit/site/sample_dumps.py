"""Dumps as other programs write them.

Written by hand after files of those programs, around the same table: no server made them.
"""

SAVE_SESSION = """
/*!40101 SET @OLD_CHARACTER_SET_CLIENT=@@CHARACTER_SET_CLIENT */;
/*!40101 SET NAMES utf8mb4 */;
/*!40014 SET @OLD_FOREIGN_KEY_CHECKS=@@FOREIGN_KEY_CHECKS, FOREIGN_KEY_CHECKS=0 */;
/*!40101 SET @OLD_SQL_MODE=@@SQL_MODE, SQL_MODE='NO_AUTO_VALUE_ON_ZERO' */;
/*!40111 SET @OLD_SQL_NOTES=@@SQL_NOTES, SQL_NOTES=0 */;
"""
RESTORE_SESSION = """
/*!40101 SET SQL_MODE=@OLD_SQL_MODE */;
/*!40014 SET FOREIGN_KEY_CHECKS=@OLD_FOREIGN_KEY_CHECKS */;
/*!40101 SET CHARACTER_SET_CLIENT=@OLD_CHARACTER_SET_CLIENT */;
/*!40111 SET SQL_NOTES=@OLD_SQL_NOTES */;
"""
TABLE = """
DROP TABLE IF EXISTS `node`;
CREATE TABLE `node` (
  `nid` int(10) unsigned NOT NULL AUTO_INCREMENT,
  `title` varchar(255) NOT NULL DEFAULT '',
  PRIMARY KEY (`nid`)
) ENGINE=InnoDB DEFAULT CHARSET={charset} COLLATE={collation};
"""
ROWS = "INSERT INTO `node` VALUES (1,'Peña año'),(2,'b; c\\nd');\n"
MULTI_LINE_ROWS = "INSERT INTO `node` (`nid`, `title`) VALUES\n(1, 'Peña año'),\n(2, 'b; c\\nd');\n"


def table(charset: str = "utf8mb4", collation: str = "utf8mb4_general_ci") -> str:
    return TABLE.format(charset=charset, collation=collation)


def mysqldump(
    body: str = table() + ROWS, first: str = "-- MySQL dump 10.13  Distrib 5.7.44, for Linux (x86_64)"
) -> str:
    """Wrap ``body`` in the header and footer of mysqldump and mariadb-dump."""
    return (
        f"{first}\n--\n-- Host: localhost    Database: mysite\n{SAVE_SESSION}{body}{RESTORE_SESSION}\n"
        "-- Dump completed on 2026-11-01 12:00:00\n"
    )


def strip_comments(text: str) -> str:
    """Remove the comments, as --skip-comments does."""
    return "".join(line for line in text.splitlines(keepends=True) if not line.startswith("--"))


MARIADB = "-- MariaDB dump 10.19  Distrib 10.11.8-MariaDB, for debian-linux-gnu (x86_64)"
PHPMYADMIN = (
    '-- phpMyAdmin SQL Dump\n-- version 5.2.1\n\nSET SQL_MODE = "NO_AUTO_VALUE_ON_ZERO";\nSTART TRANSACTION;\n'
    'SET time_zone = "+00:00";\n\n'
    "/*!40101 SET @OLD_CHARACTER_SET_CLIENT=@@CHARACTER_SET_CLIENT */;\n/*!40101 SET NAMES utf8mb4 */;\n\n"
    "CREATE TABLE `node` (\n  `nid` int(10) UNSIGNED NOT NULL,\n  `title` varchar(255) COLLATE utf8mb4_unicode_ci NOT "
    "NULL DEFAULT ''\n"
    f") ENGINE=MyISAM DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_unicode_ci;\n\n{MULTI_LINE_ROWS}\n"
    "ALTER TABLE `node`\n  ADD PRIMARY KEY (`nid`);\n\nALTER TABLE `node`\n"
    "  MODIFY `nid` int(10) UNSIGNED NOT NULL AUTO_INCREMENT, AUTO_INCREMENT=3;\n"
    "COMMIT;\n\n/*!40101 SET CHARACTER_SET_CLIENT=@OLD_CHARACTER_SET_CLIENT */;\n"
)
ADMINER = (
    "-- Adminer 4.8.1 MySQL 8.0.36 dump\n\nSET NAMES utf8;\nSET time_zone = '+00:00';\nSET foreign_key_checks = 0;\n"
    "SET sql_mode = 'NO_AUTO_VALUE_ON_ZERO';\n\n"
    f"SET NAMES utf8mb4;\n{table()}\n{MULTI_LINE_ROWS}\n-- 2026-11-01 12:00:00\n"
)
HEIDISQL = (
    "-- --------------------------------------------------------\n-- Host:                         127.0.0.1\n"
    "-- HeidiSQL Version:             12.6.0.6765\n"
    f"{SAVE_SESSION}\n-- Dumping database structure for mysite\nCREATE DATABASE IF NOT EXISTS `mysite` /*!40100 "
    f"DEFAULT CHARACTER SET utf8mb4 */ /*!80016 DEFAULT ENCRYPTION='N' */;\nUSE `mysite`;\n{table()}\n"
    "INSERT INTO `node` (`nid`, `title`) VALUES\n\t(1, 'Peña año'),\n\t(2, 'b; c\\nd');\n\n"
    "/*!40101 SET SQL_MODE=IFNULL(@OLD_SQL_MODE, '') */;\n/*!40014 SET "
    "FOREIGN_KEY_CHECKS=IFNULL(@OLD_FOREIGN_KEY_CHECKS, 1) */;\n"
)
NAVICAT = (
    "/*\n Navicat Premium Data Transfer\n\nSource Server : old\n File Encoding         : 65001\n\n Date: "
    "01/11/2026 12:00:00\n*/\n\n"
    "CREATE DATABASE IF NOT EXISTS mysite DEFAULT CHARACTER SET = utf8mb4;\n\nUse mysite;\n\n"
    f"SET NAMES utf8mb4;\nSET FOREIGN_KEY_CHECKS = 0;\n{table()}\nINSERT INTO `node` VALUES (1, 'Peña año');\n"
    "INSERT INTO `node` VALUES (2, 'b; c\\nd');\n\n"
    "SET FOREIGN_KEY_CHECKS = 1;\n"
)
TRIGGER = """DELIMITER ;;
/*!50003 CREATE*/ /*!50017 DEFINER=`mysite`@`localhost`*/ /*!50003 TRIGGER `upper_title` BEFORE INSERT ON `node` FOR EACH ROW SET NEW.title = UPPER(NEW.title) */;;
DELIMITER ;
"""  # noqa: E501
VIEW = """/*!50001 CREATE VIEW `published` AS SELECT
 1 AS `nid`,
 1 AS `title`*/;
/*!50001 DROP VIEW IF EXISTS `published`*/;
/*!50001 CREATE ALGORITHM=UNDEFINED */
/*!50013 DEFINER=`mysite`@`localhost` SQL SECURITY DEFINER */
/*!50001 VIEW `published` AS select `node`.`nid` AS `nid`,`node`.`title` AS `title` from `node` */;
"""
SEQUENCE = """CREATE TABLE `node_seq` (
  `next_not_cached_value` bigint(21) NOT NULL,
  `minimum_value` bigint(21) NOT NULL,
  `maximum_value` bigint(21) NOT NULL,
  `start_value` bigint(21) NOT NULL COMMENT 'start value when sequences is created or value if RESTART is used',
  `increment` bigint(21) NOT NULL COMMENT 'increment value',
  `cache_size` bigint(21) UNSIGNED NOT NULL,
  `cycle_option` tinyint(1) UNSIGNED NOT NULL,
  `cycle_count` bigint(21) NOT NULL COMMENT 'How many cycles have been done'
) ENGINE=InnoDB{end};
INSERT INTO `node_seq` VALUES
(1100, 1, 9223372036854775806, 100, 5, 1000, 0, 0);
"""
